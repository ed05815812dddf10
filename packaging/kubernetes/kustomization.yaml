# Deploys a three-node VegaDB cluster with users, TLS and nightly backups.
# docs/kubernetes.md#without-helm shows how to create the required Secret, and how to write an
# overlay that sets your image and the number of pods.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: vegadb
# No image is published. Build one (docker build -t REGISTRY/vegadb:TAG .), push it, and set it in your overlay.
images:
  - {name: vegadb, newName: vegadb, newTag: latest}
resources: [vega.yaml, backup.yaml]
