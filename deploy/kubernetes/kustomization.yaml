# Three quorid servers: kubectl apply -k deploy/kubernetes
# Create the certificates before that: docs/operations/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The servers' addresses contain the namespace, so a change also affects servers.yaml and the certificates.
namespace: quorid
resources:
  - servers.yaml
  - network.yaml
  - operator.yaml
images:
  # Replace this by your own registry, because there is no public image.
  - name: quorid
    newName: registry.example/quorid
    newTag: 0.5.0
