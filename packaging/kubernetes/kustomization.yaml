# Three nodes of VegaDB with users and TLS, and a backup every night. docs/operations.md#kubernetes has the steps before it:
#
#   kubectl apply -k packaging/kubernetes
#
# For other sizes, put a kustomization.yaml of your own above this one, with patches.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: vegadb
# No image is published. Build one (docker build -t REGISTRY/vegadb:TAG .), push it, and put its name and tag here.
images:
  - {name: vegadb, newName: vegadb, newTag: latest}
resources: [vega.yaml, backup.yaml]
