# Once for each cluster. Rollcall's chart has the CRDs, but not this admission policy.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: rollcall-guard
  namespace: argocd
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc"}
  source:
    repoURL: https://git.example.com/my-chain.git
    path: guard
  syncPolicy:
    automated: {selfHeal: true}
    syncOptions: [ServerSideApply=true]
