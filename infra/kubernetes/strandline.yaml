# Two replicas: one owns the pipelines, and the standby takes over within two seconds after it exits.
# See docs/guides/deploying.md. Create these first:
#
#   kubectl create secret generic strandline --from-literal=STRANDLINE_DATABASE_URL=… --from-literal=REDIS_URL=…
#   kubectl create configmap strandline --from-file=strandline.config.ts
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
          image: strandline:latest
          ports: [{ name: admin, containerPort: 9464 }]
          # env('STRANDLINE_DATABASE_URL') in the config reads that variable, or the file named by STRANDLINE_DATABASE_URL_FILE.
          envFrom: [{ secretRef: { name: strandline } }]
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
