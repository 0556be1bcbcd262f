# Two processes of the same pipelines: one works, the other stands by and takes over within two seconds of the first one's
# end. See docs/guides/deploying.md. Before:
#
#   kubectl create secret generic strandline --from-literal=DATABASE_URL=… --from-literal=REDIS_URL=…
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
  strategy:
    # One after the other: while the owner drains, the other one takes over.
    rollingUpdate: { maxUnavailable: 1, maxSurge: 0 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: strandline }
    spec:
      automountServiceAccountToken: false
      # Longer than drainTimeout (30 s) and what handlers get after their signal has aborted (5 s).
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
          # env('DATABASE_URL') in the config takes the variable; env of NAME_FILE takes a mounted file.
          envFrom: [{ secretRef: { name: strandline } }]
          volumeMounts: [{ name: config, mountPath: /config, readOnly: true }]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          # It has started when it works or stands by: a start snapshot counts as work.
          startupProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
            failureThreshold: 60
          # A restart helps only when the process does not answer any more. What stands still although there is work
          # (/healthz) needs somebody to look, not a restart: alert on it.
          livenessProbe:
            httpGet: { path: /livez, port: admin }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            httpGet: { path: /readyz, port: admin }
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: { cpu: 250m, memory: 256Mi }
            # Memory is bounded by window.bytes and the handlers; processor time is not limited, which would only delay.
            limits: { memory: 1Gi }
      volumes:
        - name: config
          configMap: { name: strandline }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: strandline
spec:
  minAvailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: strandline }
