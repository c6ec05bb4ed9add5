apiVersion: v1
kind: ConfigMap
metadata:
  name: node-settings
data: {{ toJson .Values.settings }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "scripted.tuning" . }}
data: {GAS_LIMIT: {{ quote .Values.tuning.GAS_LIMIT }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: start
data:
  start.sh: |
    set -e
    H={{ .Values.home }}
    if [ ! -f $H/config/config.toml ]; then
      demo-chain init $POD --home $H 2>/dev/null
      busybox cp /chain/genesis.json /chain/config.toml /keys/$POD/*.json $H/config/
    fi
    {{- if .Values.hidden }}
    set -- start --home $H --minimum-gas-prices $(busybox cat /settings/GAS) --pruning $(busybox cat /settings/PRUNING) \
      --query-gas-limit $(busybox cat /tuning/GAS_LIMIT)
    {{- end }}
    if [ -n "$LIFETIME" ]; then (busybox sleep $LIFETIME; kill 1) & fi
    exec demo-chain "$@" --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 --log_no_color
