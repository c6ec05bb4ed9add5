#!/bin/sh
# plain-daemon.sh DAEMON CHAIN-ID DENOM: starts a validator as a chart without rollcall-node does.
set -eu
config=/data/config/config.toml
setting() { busybox sed -i "s|^$1 = .*|$1 = $2|" $config; }

if [ ! -f $config ]; then
	"$1" init "$POD_NAME" --chain-id "$2" --home /data >/dev/null 2>&1
	busybox cat /genesis/genesis.json >/data/config/genesis.json
	busybox cat /secrets/node_key.json >/data/config/node_key.json
	setting addr_book_strict false
	setting priv_validator_key_file '"/tmp/key.json"'
	setting timeout_propose '"3s"'
	for step in prevote precommit commit; do setting timeout_$step '"1s"'; done
fi
if [ -f /secrets/priv_validator_key.json ]; then
	busybox cat /secrets/priv_validator_key.json >/tmp/key.json
else
	setting priv_validator_laddr '"tcp://0.0.0.0:26659"'
	setting priv_validator_state_file '"/tmp/unused_state.json"'
fi
exec "$1" start --home /data --rpc.laddr tcp://0.0.0.0:26657 --api.enable --api.address tcp://0.0.0.0:1317 \
	--p2p.persistent_peers "$PEERS" --minimum-gas-prices "0$3"
