#!/bin/sh
set -eu
config=$HOME/config
setting() { busybox sed -i "s|^$1 = .*|$1 = $2|" "$config/config.toml"; }

# Only an empty volume is initialized, so the signing state survives a restart.
[ -f "$config/genesis.json" ] || demo-chain init "$POD" --home "$HOME" >/dev/null 2>&1
for file in /genesis/genesis.json /keys/"$POD"/*.json; do
	busybox cat "$file" >"$config/${file##*/}"
done

setting pex false
setting addr_book_strict false
setting allow_duplicate_ip true
setting flush_throttle_timeout '"10ms"'
setting timeout_propose '"2s"'
setting timeout_commit '"1s"'

exec demo-chain "$@" --p2p.persistent_peers "$PEERS" --rpc.laddr tcp://0.0.0.0:26657 \
	--api.enable --api.address tcp://0.0.0.0:1317 --minimum-gas-prices 0stake --log_no_color
