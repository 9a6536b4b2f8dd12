# Three voters without Sentinel. See docs/guides/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../common
  - statefulset.yaml
  - services.yaml
  - disruption-budget.yaml
configMapGenerator:
  - name: keel-files
    behavior: merge
    files:
      - keel.conf
      - start
      - pre-stop
