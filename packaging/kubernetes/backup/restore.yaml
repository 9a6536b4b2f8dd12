# An idle pod for `kubectl exec` during a restore, with the administrator's password and a server's memory.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: keel-restore
spec:
  replicas: 0
  selector:
    matchLabels:
      app.kubernetes.io/name: keel-restore
  template:
    metadata:
      labels:
        app.kubernetes.io/name: keel-restore
    spec:
      terminationGracePeriodSeconds: 1
      serviceAccountName: keel-backup
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: keel-restore
          image: keel
          command: [sleep, infinity]
          env:
            - name: REDISCLI_AUTH
              valueFrom:
                secretKeyRef:
                  name: keel  # for ../cluster: keel-cluster
                  key: password
          envFrom:
            - secretRef:  # AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, if the service account has no role
                name: keel-backup-s3
                optional: true
          resources:
            requests: {cpu: 100m, memory: 2Gi, ephemeral-storage: 8Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: spool
              mountPath: /var/tmp
            - name: config
              mountPath: /etc/keel-backup
              readOnly: true
            - name: key
              mountPath: /etc/keel-backup-key
              readOnly: true
      volumes:
        - name: spool
          emptyDir: {}
        - name: config
          configMap:
            name: keel-backup
        - name: key
          secret:
            secretName: keel-backup
            items:
              - {key: backup.key, path: backup.key}
