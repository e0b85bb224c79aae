# Three Quorid servers without Helm: kubectl apply -k deploy/kubernetes
# See docs/operations/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# The servers' addresses contain the namespace. For another one, render the chart with `helm template`.
namespace: quorid
resources:
  - servers.yaml
  - network.yaml
  - operator.yaml
images:
  # Replace this with your own registry, because there is no public image.
  - name: quorid
    newName: registry.example/quorid
    newTag: 0.6.0
