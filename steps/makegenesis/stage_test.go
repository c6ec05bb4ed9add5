//go:build integration

package makegenesis_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/bootstrap/genesis"
)

func TestOnlyAValidatedGenesisIsStored(t *testing.T) {
	t.Parallel()
	p := newPlace(t)
	run := func(stage string) error {
		p.Stage = stage
		_, err := p.run(t.Context(), nil)
		return err
	}
	maps := p.Admin().CoreV1().ConfigMaps(p.NS)
	require.NoError(t, run("draft"))
	require.ErrorContains(t, run("store"), "the chain binary has not validated this genesis")
	_, err := maps.Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.True(t, apierrors.IsNotFound(err), "%v", err)

	draft, validated := filepath.Join(p.Folder, genesis.DraftFile), filepath.Join(p.Folder, genesis.ValidatedFile)
	require.NoError(t, os.Rename(draft, validated))
	require.NoError(t, run("store"))
	stored, err := maps.Get(t.Context(), "chain-genesis", metav1.GetOptions{})
	require.NoError(t, err)
	text, err := os.ReadFile(validated)
	require.NoError(t, err)
	require.Equal(t, string(text), stored.Data["genesis.json"])

	require.NoError(t, run("draft"))
	require.NoFileExists(t, draft, "a later binary need not accept the genesis of a running chain")
}
