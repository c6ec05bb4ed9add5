//go:build integration

package main

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/roster"
)

func TestThePluginOmitsAGeneratedKeyOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newAdvisedSite(t)
	backup := func(flags ...string) fault.Code {
		_, code := s.plugin(append([]string{"-n", s.ns, "backup", "--to", filepath.Join(t.TempDir(), "backup.yaml")}, flags...)...)
		return code
	}
	require.Equal(t, fault.OK, backup())
	s.run("create", "role", "no-keys", "--verb=get,list", "--resource=validatornetworks,deploymentlocks,statefulsets,pods,configmaps")
	s.run("create", "rolebinding", "no-keys", "--role=no-keys", "--user=ann")
	require.Eventually(t, func() bool { return backup("--as=ann") == fault.OK }, time.Minute, 200*time.Millisecond, "a user who may not read the keys")

	s.run("annotate", "secret/alice-keys", roster.CandidateAnnotation+"=alice")
	require.Equal(t, fault.Refused, backup())
	require.Equal(t, fault.OK, backup("--without-keys"))
}
