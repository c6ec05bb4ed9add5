package kube_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube"
)

// A kubeconfig either gives a client per context or a configuration error.
func FuzzContexts(f *testing.F) {
	f.Add([]byte(kubeconfig))
	f.Add([]byte("{nonsense"))
	f.Add([]byte("apiVersion: v1\nkind: Config\ncontexts: [{name: a, context: {cluster: gone}}]"))
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "kubeconfig")
		require.NoError(t, os.WriteFile(path, b, 0o600))
		cs, err := kube.ClientsByContext(path, "net")
		if err != nil {
			require.Equal(t, fault.Config, fault.CodeOf(err), "%v", err)
			return
		}
		for name, c := range cs {
			require.NotNil(t, c, name)
		}
	})
}
