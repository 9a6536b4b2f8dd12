# Gives each pod its DNS name. A pod becomes ready only after it has reached the others, so the names must exist before
# that.
apiVersion: v1
kind: Service
metadata:
  name: keel-pods
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: keel
  ports:
    - name: redis
      port: 6379
      targetPort: redis
    - name: metrics
      port: 9121
      targetPort: metrics
---
# Any ready pod, which is not always the primary. Sentinel clients ask it for the primary's name.
apiVersion: v1
kind: Service
metadata:
  name: keel
spec:
  selector:
    app.kubernetes.io/name: keel
  ports:
    - name: redis
      port: 6379
      targetPort: redis
