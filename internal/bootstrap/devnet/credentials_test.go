package devnet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

func TestTheManifestHasNoCredentials(t *testing.T) {
	t.Parallel()
	for flag, set := range map[string]func(*Join, string){
		"--genesis":  func(j *Join, address string) { j.GenesisURL = address },
		"--snapshot": func(j *Join, address string) { j.SnapshotURL = address },
		"--rpc":      func(j *Join, address string) { j.RPC[0] = chain.Endpoint(address) },
	} {
		for kind, address := range map[string]string{
			"a password":     "https://ann:s3cret@example.com/file",
			"a signature":    "https://example.com/file?X-Amz-Signature=s3cret",
			"a private path": "https://example.com/s3cret/file#private",
		} {
			t.Run(flag+" with "+kind+" becomes a reference to a Secret", func(t *testing.T) {
				t.Parallel()
				o := options(t, func(o *Options) {
					o.Join = &Join{GenesisURL: "https://public.example/genesis.json?raw=true", RPC: []chain.Endpoint{"https://a:443", "https://b:443"}}
					set(o.Join, address)
				})
				text, _ := file(t, o)
				require.NotContains(t, text, "s3cret")
				require.Regexp(t, flag+`(-url)?=\{ROLLCALL_RPC_\w+\}`, text)
				require.Equal(t, flag != "--genesis", strings.Contains(text, "genesis.json?raw=true"), "a public URL needs no Secret")
				require.Contains(t, o.credentialAdvice()[0], "create secret generic rollcall-settings")
			})
		}
	}
}

func TestASnapshotURLInTheManifestGetsAdviceThatWorks(t *testing.T) {
	t.Parallel()
	o := &Options{Join: &Join{SnapshotURL: "https://example.com/s3cret/data.tar"}}
	require.Len(t, o.Advice(), 1)
	require.Contains(t, o.Advice()[0], "append #private")
	o.Join.SnapshotURL += "#private"
	require.Equal(t, "{ROLLCALL_RPC_SNAPSHOT}", o.Join.manifestURL(o.Join.SnapshotURL))
	require.NotContains(t, o.Advice()[0], "s3cret")
}
