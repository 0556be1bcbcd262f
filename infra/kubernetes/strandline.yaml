# Two replicas: one owns the pipelines, and the standby takes over within two seconds after it exits. A Job sets the database up.
# See docs/guides/deploying.md.
#
# The release workflow pushes the image to the GitHub registry of its repository, and writes that name for OWNER/REPOSITORY into its
# copy of this file. In a clone, replace both `image` lines with your own build. Create these first:
#
#   kubectl create configmap strandline --from-file=strandline.yaml    # your config, or strandline.config.ts
#   kubectl create secret generic strandline --from-literal=STRANDLINE_DATABASE_URL=… --from-literal=REDIS_URL=… \
#     --from-literal=STRANDLINE_ADMIN_TOKEN="$(openssl rand -hex 32)"
#   kubectl create secret generic strandline-setup --from-literal=ADMINISTRATOR_URL=…
#
# The Job creates the role of STRANDLINE_DATABASE_URL, with the password in that URL. At each deployment, after your migrations:
#
#   kubectl delete job strandline-setup --ignore-not-found
#   kubectl apply --filename MANIFEST --selector app.kubernetes.io/name=strandline-setup
#   kubectl wait job/strandline-setup --for condition=complete --timeout 10m
#   kubectl apply --filename MANIFEST
apiVersion: apps/v1
kind: Deployment
metadata:
  name: strandline
  labels: { app.kubernetes.io/name: strandline }
spec:
  replicas: 2
  selector:
    matchLabels: { app.kubernetes.io/name: strandline }
  # A new pod is not ready while it compares the outbox. After the default of 600 s, deployment tools would roll it back.
  progressDeadlineSeconds: 7200
  strategy:
    # Replace one pod at a time, so that the standby takes over from the owner.
    rollingUpdate: { maxUnavailable: 1, maxSurge: 0 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: strandline }
    spec:
      automountServiceAccountToken: false
      # Must exceed drainTimeout (30 s) plus the 5 s that handlers get after their signal aborts.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: strandline }
      containers:
        - name: strandline
          image: ghcr.io/OWNER/REPOSITORY:0.8.0
          ports: [{ name: admin, containerPort: 9464 }]
          # env('STRANDLINE_DATABASE_URL') in the config reads that variable, or the file named by STRANDLINE_DATABASE_URL_FILE.
          envFrom: [{ secretRef: { name: strandline } }]
          env:
            # Without the token the pods deliver and serve probes and metrics, and their log says that the console is off.
            - name: STRANDLINE_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: { name: strandline, key: STRANDLINE_ADMIN_TOKEN, optional: true }
          volumeMounts:
            - { name: config, mountPath: /config, readOnly: true }
            # verify and automatic repair write temporary files: about 150 bytes for each outbox row.
            - { name: tmp, mountPath: /tmp }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          # Not /readyz, which fails for as long as a start compares the outbox with the history. A start that fails exits.
          startupProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 60
          # A restart helps only when the process stops responding. A stalled pipeline (/healthz) needs an operator,
          # so alert on it instead.
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Passes once the process is running or on standby. The initial snapshot counts as running.
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            # A node that is short of disk first evicts the pods that use more than they have requested: see /tmp.
            requests: { cpu: 250m, memory: 256Mi, ephemeral-storage: 2Gi }
            # Memory use depends on window.bytes and the handlers. A CPU limit would only add latency.
            limits: { memory: 1Gi }
      volumes:
        - name: config
          configMap: { name: strandline }
        - name: tmp
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: strandline
spec:
  minAvailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: strandline }
---
# The console and the API, which either replica serves: kubectl port-forward service/strandline 9464
# Probes and metrics need no token, so keep the Service inside the cluster.
apiVersion: v1
kind: Service
metadata:
  name: strandline
  labels: { app.kubernetes.io/name: strandline }
spec:
  selector: { app.kubernetes.io/name: strandline }
  ports: [{ name: admin, port: 9464, targetPort: admin }]
---
apiVersion: batch/v1
kind: Job
metadata:
  name: strandline-setup
  labels: { app.kubernetes.io/name: strandline-setup }
spec:
  # setup is safe to repeat, but its usual failures need an operator: kubectl logs job/strandline-setup
  backoffLimit: 2
  template:
    metadata:
      # Not the Deployment's label, by which the Service and the disruption budget would count this pod.
      labels: { app.kubernetes.io/name: strandline-setup }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: setup
          image: ghcr.io/OWNER/REPOSITORY:0.8.0
          # Not as DATABASE_URL, which the config may read for its source or its handlers.
          args: [setup, --url, $(ADMINISTRATOR_URL)]
          envFrom: [{ secretRef: { name: strandline } }]
          env:
            # Only this pod gets the administrator. Without the secret it does not start, and the replicas are not affected.
            - name: ADMINISTRATOR_URL
              valueFrom:
                secretKeyRef: { name: strandline-setup, key: ADMINISTRATOR_URL }
          volumeMounts:
            - { name: config, mountPath: /config, readOnly: true }
            # setup rehearses a start, which may compare the outbox with the history.
            - { name: tmp, mountPath: /tmp }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 250m, memory: 256Mi, ephemeral-storage: 2Gi }
            limits: { memory: 1Gi }
      volumes:
        - name: config
          configMap: { name: strandline }
        - name: tmp
          emptyDir: {}
