# keel-backup for the servers of ../voters or ../cluster. See docs/guides/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - service-account.yaml
  - statefulset.yaml
  - restore.yaml
configMapGenerator:
  - name: keel-backup
    files:
      - backup.conf
