# Three nodes of VegaDB with users and TLS, and a backup every night.
# docs/kubernetes.md#without-helm shows how to create their Secret, and an overlay with your image and number of pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: vegadb
# No image is published. Build one (docker build -t REGISTRY/vegadb:TAG .), push it, and name it in your overlay.
images:
  - {name: vegadb, newName: vegadb, newTag: latest}
resources: [vega.yaml, backup.yaml]
