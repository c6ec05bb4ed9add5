package resync

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/rollcall-dev/rollcall/api/v1alpha1"
	"github.com/rollcall-dev/rollcall/internal/chain"
	"github.com/rollcall-dev/rollcall/internal/fault"
	"github.com/rollcall-dev/rollcall/internal/kube/nodepod"
	"github.com/rollcall-dev/rollcall/internal/nodeapi"
)

// Source specifies where the new chain data comes from, and what happens to the previous data.
type Source struct {
	Snapshot    string `desc:"for a resync: HTTP or HTTPS URL of a snapshot archive, or {ROLLCALL_RPC_NAME} for a URL in that variable of the node; if empty, the node uses state sync"`
	SHA256      string `desc:"for a resync: SHA-256 of the archive, in hex"`
	From        string `desc:"for a resync on a halted chain: the validator whose chain data is copied"`
	DeleteFirst bool   `split_words:"true" desc:"for a resync: if the volume cannot hold both, delete previous data that may still work before the new data works"`
	KeepOld     bool   `split_words:"true" desc:"for a resync: move the previous chain data to old-data on the volume instead of deleting it"`
	Home        string `desc:"for a resync of a node without rollcall-node: its home directory, if its command has no --home"`
	RunAs       string `split_words:"true" desc:"for a resync of a node without rollcall-node: its user ID, if its pod does not show it"`
}

// The CRD's limits for the lengths of the snapshot URL and the home directory.
const maxURL, maxHome = 2048, 512

// Request validates the source. Its errors never quote the URL, which may hold credentials.
func (s Source) Request() (r v1alpha1.ResyncRequest, err error) {
	r = v1alpha1.ResyncRequest{
		Snapshot: strings.TrimSpace(s.Snapshot), From: strings.TrimSpace(s.From), KeepOld: s.KeepOld, DeleteFirst: s.DeleteFirst,
		Home: strings.TrimSpace(s.Home),
	}
	if r.SHA256, err = nodeapi.ParseDigest(s.SHA256); err != nil {
		return r, err
	}
	if given := strings.TrimSpace(s.RunAs); given != "" {
		user, err := strconv.ParseUint(given, 10, 31)
		if err != nil {
			return r, fault.New(fault.Config, "--run-as %q is not a user ID", fault.Clip(given, 40)).Hint("specify the number that `id -u` prints in the node's container")
		}
		r.RunAsUser = new(int64(user))
	}
	switch {
	case len(r.Home) > maxHome:
		return r, fault.New(fault.Config, "the home directory is longer than %d characters", maxHome)
	case r.KeepOld && r.DeleteFirst:
		return r, fault.New(fault.Config, "--keep-old and --delete-first contradict each other").Hint("omit one of the two flags")
	case r.From != "" && r.Snapshot != "":
		return r, fault.New(fault.Config, "a resync has one source").Hint("omit --from or --snapshot")
	case r.Snapshot == "" && r.SHA256 != "":
		return r, fault.New(fault.Config, "a SHA-256 applies only to a snapshot archive").Hint("specify the archive with --snapshot URL")
	case r.Snapshot == "":
	case !chain.IsCredentialReference(r.Snapshot) && !isHTTP(r.Snapshot) || len(r.Snapshot) > maxURL:
		return r, fault.New(fault.Config, "the snapshot must be an HTTP or HTTPS URL of at most %d characters", maxURL).
			Hint("the node downloads the archive itself, so serve a local file at an address that its pod can reach")
	}
	return r, nil
}

func isHTTP(address string) bool {
	u, err := url.Parse(address)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
}

// Describe names the source of a valid request, without credentials.
func Describe(r v1alpha1.ResyncRequest) string {
	if r.From != "" {
		return fault.Clip(r.From, 300)
	}
	if chain.IsCredentialReference(r.Snapshot) {
		if strings.HasPrefix(r.Snapshot, "{"+nodepod.SnapshotPrefix) { // the kubectl plugin has stored the user's URL in a generated variable
			return "the specified snapshot URL"
		}
		return "the URL in " + strings.Trim(r.Snapshot, "{}")
	}
	u, err := url.Parse(r.Snapshot)
	if err != nil || r.Snapshot == "" {
		return "its peers by state sync"
	}
	return fault.Clip(u.Scheme+"://"+u.Host, 300) // a path may hold a token too
}
