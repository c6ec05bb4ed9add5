# The keys of volume-c3cdd378, from a discarded devnet.
apiVersion: v1
data:
  node_key.json: eyJwcml2X2tleSI6eyJ0eXBlIjoidGVuZGVybWludC9Qcml2S2V5RWQyNTUxOSIsInZhbHVlIjoiK2RVMFJvVVFxS3BaRkZmcHU0WGFSV2l5S0lIU29NQVFiNW90UXIvNThmeTFsdFF5WWpBWWxiTmFXaURjTXJmd1daWFFncW03azRQWldhVkJjcDNTS1E9PSJ9fQ==
  priv_validator_key.json: ewogICJhZGRyZXNzIjogIjczMEM0NTY1MEZFMjMzQkEyMDVDMjY1RDMyNDU3NUY3MkMwOTRBMTQiLAogICJwdWJfa2V5IjogewogICAgInR5cGUiOiAidGVuZGVybWludC9QdWJLZXlFZDI1NTE5IiwKICAgICJ2YWx1ZSI6ICIzVHNpKzdMTDQ2MExnbVZ0aW5iSmUrSlpIcnpLM2RJc1BqUndMa0NSajI4PSIKICB9LAogICJwcml2X2tleSI6IHsKICAgICJ0eXBlIjogInRlbmRlcm1pbnQvUHJpdktleUVkMjU1MTkiLAogICAgInZhbHVlIjogIkxWVVBRVzNKd21ZcDVsUjYvZlpaOTVzSHFuWlY0dHdGVWp5aWgxekNhcmJkT3lMN3NzdmpyUXVDWlcyS2RzbDc0bGtldk1yZDBpdytOSEF1UUpHUGJ3PT0iCiAgfQp9
kind: Secret
metadata:
  annotations:
    rollcall.dev/consensus-address: 730C45650FE233BA205C265D324575F72C094A14
    rollcall.dev/node-id: c6bf17fece321320682e7da17e869034833fdba9
    rollcall.dev/operator-address: cosmosvaloper196cf2u4zdrzlpv2u86k4vrm6k6jkjwjq2z46f5
  creationTimestamp: "2027-01-09T22:51:22Z"
  labels:
    app.kubernetes.io/component: validator-keys
    rollcall.dev/network: fixture-5vkc
  name: validator-0-keys
  namespace: fixture-5vkc
  resourceVersion: "663"
  uid: 93d43c3b-9dd1-49ea-971a-3272f3ff8c45
type: Opaque
