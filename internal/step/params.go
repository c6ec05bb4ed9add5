package step

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/distribution/reference"

	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// Common is the part of the configuration that every step has.
//
// Drift is a difference between the desired and the observed state. The reconcile step detects drift, and starts a run
// that corrects it, called a repair.
type Common struct {
	Network   string         `desc:"name of the ValidatorNetwork; optional if the namespace has exactly one"`
	Namespace string         `desc:"namespace of the network; if empty, the namespace of the pod or of the kubeconfig"`
	Operation Operation      `default:"scale-up" desc:"operation to run, such as scale-up or roll"`
	Names     Names          `desc:"comma-separated names of the validators that the operation acts on"`
	Side      Side           `desc:"for a handover between networks: in for the destination, out for the source"`
	Wanted    ValidatorCount `envconfig:"VALIDATORS" desc:"desired number of validators; if unset, the network's desired count"`
	DryRun    bool           `split_words:"true" desc:"print the plan and change nothing"`
	Resume    bool           `desc:"only finish an interrupted restart, upgrade, key change or resync; set by reconcile"`
	Repair    bool           `desc:"the run repairs drift, and another repair may follow it; set by reconcile and the template repair"`
	SignedTx  SignedTx       `split_words:"true" desc:"prepared transaction with its signatures, as NAME:BASE64; set by kubectl rollcall tx submit"`

	AllowPause bool `split_words:"true" desc:"for a roll, a resync or a halt height: accept that blocks pause while a validator with a third of the voting power or more restarts; a repair ignores it"`

	RunUID        string `split_words:"true" desc:"UID of the run's Workflow, Job or Pod; the lock is re-entrant for this UID"`
	RunName       string `split_words:"true" desc:"name of the run's object"`
	RunKind       string `split_words:"true" desc:"kind of the run's object: Workflow, Job or Pod"`
	RunAPIVersion string `envconfig:"RUN_API_VERSION" desc:"API version of the run's object; optional for a Workflow, Job or Pod"`
	RunNode       string `split_words:"true" desc:"name of the Workflow's node that runs the operation; each node is a run of its own"`
	LastAttempt   bool   `split_words:"true" desc:"no retry follows this attempt, so a transient failure also releases the lock; set by the templates"`
	RunLabels     string `split_words:"true" desc:"labels of the run's Workflow, as JSON; the creator that Argo has recorded there is the default user"`
	User          string `desc:"user who started the run, shown in the lock and in the history"`
	Reason        string `desc:"reason for the run, shown to users who wait for the lock"`
	Pod           string `desc:"name of the step's pod"`
	Host          string `desc:"Kubernetes node or host on which the step runs"`

	HelperPods string `split_words:"true" desc:"settings for the pods that pull images and for the resync Job, as JSON with the fields labels, annotations, pullResources and resyncResources; set by the chart"`

	Cluster            string `desc:"name of the member cluster that contains the run's object; only with spec.clusters"`
	ClustersKubeconfig string `split_words:"true" default:"/etc/rollcall/clusters/kubeconfig" desc:"kubeconfig with a context per member cluster; read only when the network has spec.clusters"`
}

// Operation is the name of an operation, such as scale-up.
type Operation = operation.Name

// Side is a network's role in the move of a validator's key between two ValidatorNetworks on the same chain: the
// destination (in) or the source (out). It is empty for a move within one network.
type Side string

// The sides.
const (
	SideIn  Side = plan.SideIn
	SideOut Side = plan.SideOut
)

// UnmarshalText accepts the two sides.
func (s *Side) UnmarshalText(b []byte) error {
	*s = Side(b)
	if *s != SideIn && *s != SideOut {
		return fmt.Errorf("must be %s or %s, not %s", SideIn, SideOut, quote(string(b)))
	}
	return nil
}

// Names is a list of validator names.
type Names []string

// maxNames is how many validators a network may have.
const maxNames = 1000

// UnmarshalText accepts names separated by commas or white space.
func (n *Names) UnmarshalText(b []byte) error {
	parsed := strings.FieldsFunc(string(b), func(r rune) bool { return r == ',' || unicode.IsSpace(r) || r == '\ufeff' })
	if len(parsed) > maxNames {
		return fmt.Errorf("must be at most %d names, not %d", maxNames, len(parsed))
	}
	*n = parsed
	return nil
}

// maxQuotedLength bounds a parameter that is quoted back in an error.
const maxQuotedLength = 40

// quote formats a parameter's value for an error message.
func quote(s string) string {
	if len(s) > maxQuotedLength {
		s = s[:maxQuotedLength] + "..."
	}
	return strconv.QuoteToASCII(s)
}

// ValidatorCount is a desired number of validators, or 0 if none was given.
type ValidatorCount int32

// UnmarshalText accepts plain decimal digits only: no sign, space, point,
// exponent or leading zero.
func (v *ValidatorCount) UnmarshalText(b []byte) error {
	text := string(b)
	errInvalid := fmt.Errorf("must be a whole number from 1 to 1000 in plain digits, such as 5, not %s", quote(text))
	if text == "" || len(text) > 4 || text[0] == '0' {
		return errInvalid
	}
	for _, digit := range text {
		if digit < '0' || digit > '9' {
			return errInvalid
		}
	}
	count, err := strconv.Atoi(text)
	if err != nil || count > 1000 {
		return errInvalid
	}
	*v = ValidatorCount(count)
	return nil
}

// CheckImage returns an error with the code fault.Config if text is not the reference of a container image.
func CheckImage(text string) error {
	if _, err := reference.ParseNormalizedNamed(text); err == nil {
		return nil
	}
	return fault.New(fault.Config, "%q is not a valid image name", text).WithAdvice("use the form registry.example.com/chain:v1")
}
