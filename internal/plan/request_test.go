package plan_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

func TestARequestIsRecordedIfItFitsTheCRD(t *testing.T) {
	t.Parallel()
	record := func(length int) string {
		return plan.Request{Image: strings.Repeat("x", length)}.Encode(operation.Upgrade)
	}
	longest := plan.MaxRecordedBytes - len(record(1)) + 1
	require.Len(t, record(longest), plan.MaxRecordedBytes)
	require.Empty(t, record(longest+1))
	require.Empty(t, plan.Request{}.Encode(operation.ScaleUp), "no run resumes it from a record")
}
