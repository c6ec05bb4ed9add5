//go:build integration

package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/cmd/kubectl-rollcall/cli/doctor"
	"github.com/rollcall-dev/rollcall/internal/diag"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/step/termination"
)

// newReconciledSite returns an installation whose reconcile CronJob starts no Job by itself.
func newReconciledSite(t *testing.T) advisedSite {
	t.Helper()
	s := newAdvisedSite(t)
	s.run("patch", "cronjob/reconcile", "-p", `{"spec":{"schedule":"0 0 29 2 *"}}`)
	s.run("delete", "jobs", "--all")
	return s
}

// awaitDriftRepair waits until doctor has one row about drift repair, with a result and a message, or none for an empty message.
func (s advisedSite) awaitDriftRepair(network string, result diag.Severity, message string) (row doctor.Row) {
	s.t.Helper()
	s.awaitFindings(adviceCase{check: diag.DriftRepair, flags: []string{"--network", network}}, func(t *assert.CollectT, rows []doctor.Row) {
		if message == "" {
			require.Empty(t, rows)
			return
		}
		require.Len(t, rows, 1)
		row = rows[0]
		require.Equal(t, result, row.Result)
		require.Regexp(t, message, row.Message)
	})
	return row
}

// terminated returns the state of a step's container that has exited with a code.
func terminated(t *testing.T, code fault.Code) string {
	t.Helper()
	message, _, err := termination.FailureMessage("", fault.New(code, "the cause").WithAdvice("the advice")).Encode()
	require.NoError(t, err)
	state, err := json.Marshal(map[string]any{"terminated": map[string]any{"exitCode": code, "reason": "Error", "message": string(message)}})
	require.NoError(t, err)
	return string(state)
}

// reportContainer does the kubelet's part for the pod with a label.
func (s advisedSite) reportContainer(label, phase, status string) {
	s.t.Helper()
	var pod string
	require.Eventually(s.t, func() bool {
		pod, _, _ = strings.Cut(s.run("get", "pods", "-l", label, "--field-selector=status.phase=Pending", "-o=name"), "\n")
		return strings.HasPrefix(pod, "pod/")
	}, time.Minute, 100*time.Millisecond)
	s.run("patch", pod, "--subresource=status", "--type=merge", "-p",
		fmt.Sprintf(`{"status":{"phase":%q,"containerStatuses":[{"image":"none","imageID":"","ready":false,"restartCount":0,%s}]}}`, phase, status))
}

// endJob lets a Job of the reconcile CronJob end with an exit code.
func (s advisedSite) endJob(name string, code fault.Code) {
	s.t.Helper()
	phase, condition := "Failed", "Failed"
	if code == fault.OK {
		phase, condition = "Succeeded", "Complete"
	}
	s.run("patch", "job/"+name, "-p", `{"spec":{"backoffLimit":0}}`)
	s.reportContainer("batch.kubernetes.io/job-name="+name, phase, `"name":"reconcile","state":`+terminated(s.t, code))
	s.run("wait", "job/"+name, "--for=condition="+condition)
}

func TestDoctorJudgesTheJobsOfReconcile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		codes []fault.Code // oldest first
		fails bool
	}{
		"it fails after a configuration error":                {[]fault.Code{fault.OK, fault.Config}, true},
		"it passes once a later Job has succeeded":            {[]fault.Code{fault.Config, fault.OK}, false},
		"it passes if the lock was held or a signature waits": {[]fault.Code{fault.LockBusy, fault.SignatureRequired}, false},
		"a held lock does not hide the failure before it":     {[]fault.Code{fault.Config, fault.LockBusy}, true},
		"it passes after one temporary failure":               {[]fault.Code{fault.OK, fault.Transient}, false},
		"it fails after two temporary failures in a row":      {[]fault.Code{fault.Transient, fault.Transient}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newReconciledSite(t)
			for i, code := range c.codes {
				s.run("create", "job", "--from=cronjob/reconcile", fmt.Sprint("reconcile-", i))
				s.endJob(fmt.Sprint("reconcile-", i), code)
			}
			if !c.fails {
				s.awaitDriftRepair("net", diag.OK, "")
				return
			}
			row := s.awaitDriftRepair("net", diag.Failed, `Job reconcile-\d .*failed: the cause`)
			require.Contains(t, row.Fix, "the advice")

			s.awaitNextSecond()
			rerun := row.Remedies[len(row.Remedies)-1]
			s.runAdvisedCommands(doctor.Row{Remedies: row.Remedies[len(row.Remedies)-1:]})
			s.endJob(strings.Fields(rerun.Args)[2], fault.OK)
			s.awaitDriftRepair("net", diag.OK, "")
		})
	}
}

// awaitNextSecond gives the next object a later creation time than all earlier objects.
func (s advisedSite) awaitNextSecond() {
	s.t.Helper()
	now := time.Now().Unix()
	require.Eventually(s.t, func() bool { return time.Now().Unix() > now }, time.Minute, 10*time.Millisecond)
}

func TestDoctorFailsIfTheWatcherCrashesBesideAWorkingCronJob(t *testing.T) {
	t.Parallel()
	s := newReconciledSite(t)
	s.awaitDriftRepair("net", diag.OK, "")
	s.reportContainer("rollcall.dev/component=watch", "Running",
		`"name":"watch","state":{"waiting":{"reason":"CrashLoopBackOff"}},"lastState":`+terminated(t, fault.Config))
	row := s.awaitDriftRepair("net", diag.Failed, `watcher.* pod rollcall-watch-\S+ .*the cause`)
	require.Regexp(t, `the advice.*kubectl .*logs rollcall-watch-\S+ --previous`, row.Fix)
}

func TestDoctorReportsThatNothingWatchesASecondNetwork(t *testing.T) {
	t.Parallel()
	newSiteOfTwo := func(t *testing.T) advisedSite {
		t.Helper()
		s := newReconciledSite(t)
		s.awaitNextSecond()
		s.apply(`{apiVersion: rollcall.dev/v1alpha1, kind: ValidatorNetwork, metadata: {name: another}, spec: {validators: 4, stake: {amount: 1000000stake},
  chain: {chainID: another-1, rpc: "http://{pod}:26657", options: {bech32Prefix: cosmos, denom: stake}}}}`)
		return s
	}
	t.Run("the fix gives it a CronJob, and the first network keeps its own", func(t *testing.T) {
		t.Parallel()
		s := newSiteOfTwo(t)
		row := s.awaitDriftRepair("another", diag.Warning, "nothing reconciles network another.* network net")
		for range 2 { // as after an upgrade
			s.runAdvisedCommands(row)
		}
		s.awaitDriftRepair("another", diag.OK, "")
		s.awaitDriftRepair("net", diag.OK, "")
		container := func(cronJob, field string) string {
			return s.run("get", "cronjob/"+cronJob, "-o=jsonpath={.spec.jobTemplate.spec.template.spec.containers[0]."+field+"}")
		}
		const network = `env[?(@.name=="ROLLCALL_NETWORK")].value`
		require.Equal(t, []string{"", "another"}, []string{container("reconcile", network), container("reconcile-another", network)})
		require.Equal(t, container("reconcile", "image"), container("reconcile-another", "image"))
	})
	t.Run("the settings can select it in place of the first", func(t *testing.T) {
		t.Parallel()
		s := newSiteOfTwo(t)
		s.run("create", "configmap", "rollcall-settings", "--from-literal=ROLLCALL_NETWORK=another")
		s.awaitDriftRepair("another", diag.OK, "")
		s.awaitDriftRepair("net", diag.Warning, "nothing reconciles network net.* network another")
	})
}
