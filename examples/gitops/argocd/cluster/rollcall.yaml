apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: rollcall
  namespace: argocd
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: argocd-chain}
  source:
    repoURL: https://git.example.com/my-chain.git
    path: charts/rollcall
    helm: {valueFiles: [/rollcall/values.yaml]}
  syncPolicy:
    automated: {selfHeal: true, prune: true}
    syncOptions: [ServerSideApply=true]
