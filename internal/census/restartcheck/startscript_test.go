package restartcheck

import (
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/rollcall-dev/rollcall/internal/diag"
)

func TestWhichStartScriptErasesTheData(t *testing.T) {
	t.Parallel()
	const container = "command: [sh, /scripts/start.sh], env: [{name: DIR, value: /chain}], volumeMounts: " +
		"[{name: data, mountPath: /chain}, {name: gone, mountPath: /scripts}, {name: scratch, mountPath: /tmp}]"
	const start = "\nexec chaind start --home /chain"
	for script, erases := range map[string]bool{
		"chaind comet unsafe-reset-all --home /chain":            true,
		"chaind tendermint unsafe-reset-all":                     true,
		"chaind comet unsafe-reset-all --home $DIR || true":      true,
		"rm -rf /chain/data":                                     true,
		`rm -rf "$DIR"/*`:                                        true,
		"cd /chain && rm -rf data":                               true,
		"state=/chain/data/priv_validator_state.json\nrm $state": true,
		"clean() { rm -r /chain/data; }\nclean":                  true,
		". /scripts/reset.sh":                                    true,
		"#!/bin/sh\r\nrm -rf /chain/data\r":                      true,

		"":                                false,
		"# chaind unsafe-reset-all":       false,
		"echo never run unsafe-reset-all": false,
		"if [ ! -d /chain/config ]; then rm -rf /chain/*; fi":     false,
		"[ -f /chain/initialized ] || rm -rf /chain/data":         false,
		"[ -f /chain/initialized ] && exit 0\nrm -rf /chain/data": false,
		"clean() { rm -r /chain/data; }":                          false,
		"rm -rf /chain/lost+found /chain/data/cs.wal /tmp/*":      false,
		"chaind comet unsafe-reset-all --home /tmp/scratch":       false,
		". /scripts/loop.sh":                                      false,
	} {
		c, client := checkerOf(t, container, container)
		require.NoError(t, client.Tracker().Add(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "gone"}, Data: map[string]string{
			"start.sh": script + start, "reset.sh": "rm -rf /chain/data", "loop.sh": ". /scripts/loop.sh",
		}}))
		result, err := c.Check(t.Context(), diag.StartScript, Restart{Revision: "old"})
		require.NoError(t, err)
		require.Equal(t, erases, result.Severity == diag.Failed, "%q: %s", script, result.Message)
	}
}
