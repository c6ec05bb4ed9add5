#!/usr/bin/env bash
# Passes the first proposal of the chain that prepare.sh has created: the upgrade v2, 45 blocks from now.
# It takes the same argument.
set -euo pipefail
cd "$(dirname "$0")/../.."
namespace=${1:-my-chain} out=out/${1:-sentries}
governance=cosmos10d07y265gmmuvt4z0w9aw880jnsr700j6zn9kn # the account of x/gov

wallet() { demo-chain "$@" --home "$out/genesis" --keyring-backend test; }
sentry() { kubectl -n "$namespace" exec -i sentry-0 -- demo-chain "$@" --home /home/node --output json; }

operator=$(wallet keys show validator-0 --address)
height=$(sentry status </dev/null | grep -oP '"latest_block_height":"\K\d+')
height=$((height + 45))

# One transaction has the proposal and the vote, so that the vote cannot miss the short voting period.
result=$(
	wallet tx sign - --from validator-0 --chain-id my-chain --offline --account-number 0 --sequence 1 <<-JSON | sentry tx broadcast -
		{"auth_info": {"fee": {"gas_limit": "1000000"}}, "body": {"messages": [
		  {"@type": "/cosmos.gov.v1.MsgSubmitProposal", "proposer": "$operator", "title": "v2", "summary": "Upgrade to v2",
		   "initial_deposit": [{"denom": "stake", "amount": "10000000"}],
		   "messages": [{"@type": "/cosmos.upgrade.v1beta1.MsgSoftwareUpgrade", "authority": "$governance",
		                 "plan": {"name": "v2", "height": "$height"}}]},
		  {"@type": "/cosmos.gov.v1.MsgVote", "voter": "$operator", "proposal_id": "1", "option": "VOTE_OPTION_YES"}]}}
	JSON
)
[[ $result == *'"code":0,'* ]] || { echo "vote.sh: the chain rejected the proposal, which can be sent only once: $result" >&2; exit 1; }

until [[ $(sentry query upgrade plan </dev/null) == *'"v2"'* ]]; do
	[ "$SECONDS" -lt 120 ] || { echo "vote.sh: the proposal has not passed within two minutes" >&2; exit 1; }
	sleep 1
done
echo "The proposal has passed: the chain halts for the upgrade v2 at height $height."
