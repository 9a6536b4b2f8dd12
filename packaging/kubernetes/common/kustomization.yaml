# What the scripts of ../voters and ../cluster share. Each of them merges its own files into this ConfigMap.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
configMapGenerator:
  - name: keel-files
    files:
      - functions.sh
