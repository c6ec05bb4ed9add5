# A fixed address for peers in other members, which cannot resolve this cluster's names.
apiVersion: v1
kind: Service
metadata:
  name: validator-0-peer
spec:
  clusterIP: ADDRESS
  publishNotReadyAddresses: true
  selector: {rollcall.dev/validator: validator-0}
  ports:
    - {name: p2p, port: 26656}
    # rollcall-node queries its peers for the double-sign guard and for chain data.
    - {name: rpc, port: 26657}
    - {name: ready, port: 26670}
