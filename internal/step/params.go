package step

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/rollcall-dev/rollcall/internal/operation"
	"github.com/rollcall-dev/rollcall/internal/plan"
)

// Common is the part of the configuration that every step has.
type Common struct {
	Network   string     `desc:"ValidatorNetwork to work on; may be empty when the namespace has exactly one"`
	Namespace string     `desc:"namespace of the network; the pod's or the kubeconfig's own when empty"`
	Operation Operation  `default:"scale-up" desc:"what the run is about: scale-up, scale-down, remove, replace, roll, upgrade, handover or rotate"`
	Names     Names      `desc:"validators that remove, replace, roll, handover and rotate are about, by name, apart by commas"`
	Side      Side       `desc:"of a handover between two networks: in at the new one, out at the old one"`
	Wanted    Validators `envconfig:"VALIDATORS" desc:"wanted total number of validators; the network's recorded wish when empty"`
	DryRun    bool       `split_words:"true" desc:"true: plan only, change nothing"`
	Resume    bool       `desc:"true: only finish an interrupted roll, upgrade, rotate or handover; reconcile sets it"`

	RunUID        string `split_words:"true" desc:"UID of the run (Workflow, Job or Pod); a lock is re-entrant for it"`
	RunName       string `split_words:"true" desc:"name of the run's object"`
	RunKind       string `split_words:"true" desc:"kind of the run's object: Workflow, Job or Pod"`
	RunAPIVersion string `envconfig:"RUN_API_VERSION" desc:"API version of the run's object; known for the three kinds"`
	User          string `desc:"who started the run; for people who must wait"`
	Reason        string `desc:"why; for people who must wait"`
	Pod           string `desc:"name of the pod the step runs in"`
	Host          string `desc:"node or machine the step runs on"`

	Cluster            string `desc:"name of the member cluster that this run's object lives in; only with spec.clusters"`
	ClustersKubeconfig string `split_words:"true" default:"/etc/rollcall/clusters/kubeconfig" desc:"kubeconfig with a context per member cluster; read only when the network has spec.clusters"`
}

// Operation is the name of an operation in the table.
type Operation = operation.Name

// The operations.
const (
	ScaleUp   Operation = operation.ScaleUp
	ScaleDown Operation = operation.ScaleDown
	Remove    Operation = operation.Remove
	Replace   Operation = operation.Replace
	Roll      Operation = operation.Roll
	Upgrade   Operation = operation.Upgrade
	Handover  Operation = operation.Handover
	Rotate    Operation = operation.Rotate
)

// Side of a handover between two networks; empty when a key moves inside of one.
type Side string

// The sides.
const (
	In  Side = plan.In
	Out Side = plan.Out
)

// UnmarshalText accepts the two sides.
func (s *Side) UnmarshalText(b []byte) error {
	if *s = Side(b); *s != In && *s != Out {
		return fmt.Errorf("must be %s or %s, not %s", In, Out, quote(string(b)))
	}
	return nil
}

// Names of validators.
type Names []string

// maxNames is how many validators a network may have.
const maxNames = 1000

// UnmarshalText accepts names apart by commas or blanks, as people type lists.
func (n *Names) UnmarshalText(b []byte) error {
	all := strings.FieldsFunc(string(b), func(r rune) bool { return r == ',' || unicode.IsSpace(r) || r == '\ufeff' })
	if len(all) > maxNames {
		return fmt.Errorf("must be at most %d names, not %d", maxNames, len(all))
	}
	*n = all
	return nil
}

// maxParameter bounds a parameter that is quoted back in an error.
const maxParameter = 40

func quote(s string) string {
	if len(s) > maxParameter {
		s = s[:maxParameter] + "..."
	}
	return strconv.QuoteToASCII(s)
}

// Validators is a wanted number of validators; 0 when not given.
type Validators int32

// UnmarshalText accepts plain decimal digits only: no sign, space, point,
// exponent or leading zero.
func (v *Validators) UnmarshalText(b []byte) error {
	s := string(b)
	bad := fmt.Errorf("must be a whole number from 1 to 1000 in plain digits, such as 5, not %s", quote(s))
	if s == "" || len(s) > 4 || s[0] == '0' {
		return bad
	}
	for _, c := range s {
		if c < '0' || c > '9' {
			return bad
		}
	}
	n, err := strconv.Atoi(s)
	if err != nil || n > 1000 {
		return bad
	}
	*v = Validators(n)
	return nil
}
