package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDoctorChecksTheTemplateOfEveryOperation(t *testing.T) {
	t.Parallel()
	require.Subset(t, templateNames(), []string{"handover", "remove", "repair", "replace", "roll", "rotate", "scale-down", "scale-up", "upgrade"})
}
