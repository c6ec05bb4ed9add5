package main

import (
	"encoding/json"
	"fmt"
	"os"

	corev1 "k8s.io/api/core/v1"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/inspector"
)

// inspectVolumes runs in an ephemeral container of a chain node's pod, and leaves its result in the pod's status.
func inspectVolumes(args []string) int {
	var request inspector.Request
	if len(args) == 0 || json.Unmarshal([]byte(args[0]), &request) != nil {
		fmt.Fprintf(os.Stderr, "rollcall: %s takes a request as JSON, and the directories to search\n", inspector.Command)
		return int(fault.Config)
	}
	result, err := json.Marshal(inspector.Search(request, args[1:]))
	if err == nil {
		err = os.WriteFile(corev1.TerminationMessagePathDefault, result, 0o600)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "rollcall:", err)
	}
	return int(fault.CodeOf(err))
}
