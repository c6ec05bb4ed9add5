//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
	"github.com/rollcall-dev/rollcall/test/chainview"
)

// pauseRollout applies the fix that adopt prints. Without it Kubernetes itself deploys a new pod template.
func (s *adoptSite) pauseRollout(t *testing.T) {
	t.Helper()
	s.kubectl(t, "patch", "statefulset", "validator", "-p", `{"spec":{"updateStrategy":{"rollingUpdate":{"partition":1000}}}}`)
}

// startSets starts a StatefulSet of testdata/signers.yaml for each validator, with so many replicas, and
// installs Rollcall's chart. The signer gets the key of the validator that has several replicas.
func (s *adoptSite) startSets(t *testing.T, signer *horcrux, blockTime string, replicas ...int) []adoptKeys {
	t.Helper()
	s.each, s.image = true, plainImage(t, s, "v1")
	count := fmt.Sprint(len(replicas))
	document, keys := makeGenesis(t, "-chain-id", s.namespace, "-validators", count, "-accounts", count, "-signed-blocks-window=1200")
	s.createConfigMap(t, "chain", map[string][]byte{"genesis.json": withQuickVotes(t, document, "2s")})
	s.chainCLI(t, string(keys[0][mnemonicEntry])+"\n", "keys", "add", "operator", "--recover")
	s.operator = s.chainCLI(t, "", "keys", "show", "operator", "--address")

	var peers []string
	for i, k := range keys {
		var hosts []string
		files := map[string][]byte{}
		for replica := range replicas[i] {
			pod, key := fmt.Sprint(validator(i), "-node-", replica), newKey(t, nodeEntry)
			id, err := genesis.NodeID(key)
			require.NoError(t, err)
			host := s.exposePod(t, pod)
			files[pod+".json"], hosts, peers = key, append(hosts, host), append(peers, id+"@"+host+":26656")
		}
		if len(hosts) == 1 {
			files[privateEntry] = k[privateEntry]
		} else {
			signer.configure(t, s.namespace, k[privateEntry], hosts...)
			signer.start(t)
		}
		s.createSecret(t, validator(i)+"-keys", files)
	}
	for i := range keys {
		var manifest strings.Builder
		values := map[string]string{"Name": validator(i), "Replicas": fmt.Sprint(replicas[i]), "Image": s.image, "BlockTime": blockTime, "Peers": strings.Join(peers, ",")}
		require.NoError(t, template.Must(template.ParseFiles("testdata/signers.yaml")).Execute(&manifest, values))
		execute(t, manifest.String(), "kubectl", "-n", s.namespace, "apply", "-f", "-")
	}
	s.installRollcall(t, adoptHelm4, false)
	s.awaitNodes(t, len(peers))
	return keys
}

// missedBlocks returns the blocks from a height on that lack a key's vote, and the first height whose
// commit is not final yet. As in x/slashing, a vote for nil is no miss.
func (n *network) missedBlocks(t *testing.T, address string, from int64) (missed []int64, next int64) {
	t.Helper()
	type vote struct {
		Address string `json:"validator_address"` // empty if the vote is absent
	}
	next = from
	n.query(t, "the commits", func(ctx context.Context, node chainview.Node) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		for ; next < n.audit.height; next++ {
			var answer struct {
				Header struct{ Commit struct{ Signatures []vote } } `json:"signed_header"`
			}
			if err := node.RPC(ctx, "commit", map[string]string{"height": fmt.Sprint(next)}, &answer); err != nil {
				return err
			}
			if !slices.Contains(answer.Header.Commit.Signatures, vote{address}) {
				missed = append(missed, next)
			}
		}
		return nil
	})
	return missed, next
}
