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
	DeleteFirst bool   `split_words:"true" desc:"for a resync: if the volume cannot hold both, delete the previous data before the new data works"`
	KeepOld     bool   `split_words:"true" desc:"for a resync: move the previous chain data to old-data on the volume instead of deleting it"`
	Home        string `desc:"for a resync of a node without rollcall-node: its home directory, if its command has no --home"`
	RunAs       string `split_words:"true" desc:"for a resync of a node without rollcall-node: its user ID, if its pod does not show it"`
}

// The maximum lengths of the snapshot URL and the home directory, as the CRD defines them.
const maxURLLength, maxHomeLength = 2048, 512

// Request validates the source, and converts it to a resync request. Its errors never quote the URL, which might hold
// credentials.
func (s Source) Request() (request v1alpha1.ResyncRequest, err error) {
	request = v1alpha1.ResyncRequest{
		Snapshot: strings.TrimSpace(s.Snapshot), From: strings.TrimSpace(s.From), KeepOld: s.KeepOld, DeleteFirst: s.DeleteFirst,
		Home: strings.TrimSpace(s.Home),
	}
	if request.SHA256, err = nodeapi.ParseDigest(s.SHA256); err != nil {
		return request, err
	}
	if runAs := strings.TrimSpace(s.RunAs); runAs != "" {
		const userIDBits, maxQuotedLength = 31, 40
		userID, err := strconv.ParseUint(runAs, 10, userIDBits)
		if err != nil {
			return request, fault.New(fault.Config, "--run-as %q is not a user ID", fault.Truncate(runAs, maxQuotedLength)).
				WithAdvice("specify the number that `id -u` prints in the node's container")
		}
		request.RunAsUser = new(int64(userID))
	}
	switch {
	case len(request.Home) > maxHomeLength:
		return request, fault.New(fault.Config, "the home directory is longer than %d characters", maxHomeLength)
	case request.KeepOld && request.DeleteFirst:
		return request, fault.New(fault.Config, "--keep-old and --delete-first contradict each other").WithAdvice("omit one of the two flags")
	case request.From != "" && request.Snapshot != "":
		return request, fault.New(fault.Config, "a resync has one source").WithAdvice("omit --from or --snapshot")
	case request.Snapshot == "" && request.SHA256 != "":
		return request, fault.New(fault.Config, "a SHA-256 applies only to a snapshot archive").WithAdvice("specify the archive with --snapshot URL")
	case request.Snapshot == "":
		// There is no URL to check.
	case (!chain.IsCredentialReference(request.Snapshot) && !isHTTP(request.Snapshot)) || len(request.Snapshot) > maxURLLength:
		return request, fault.New(fault.Config, "the snapshot must be an HTTP or HTTPS URL of at most %d characters", maxURLLength).
			WithAdvice("the node downloads the archive itself, so serve a local file at an address that its pod can reach")
	}
	return request, nil
}

func isHTTP(address string) bool {
	parsed, err := url.Parse(address)
	return err == nil && (parsed.Scheme == "http" || parsed.Scheme == "https") && parsed.Host != ""
}

// Describe returns the data source of a valid request as text for the user, without credentials.
func Describe(request v1alpha1.ResyncRequest) string {
	const maxLength = 300
	if request.From != "" {
		return fault.Truncate(request.From, maxLength)
	}
	if chain.IsCredentialReference(request.Snapshot) { // the URL is a placeholder such as {NAME} for an environment variable
		if strings.HasPrefix(request.Snapshot, "{"+nodepod.SnapshotPrefix) {
			// kubectl rollcall has generated this variable, so its name means nothing to the user.
			return "the specified snapshot URL"
		}
		return "the URL in " + strings.Trim(request.Snapshot, "{}")
	}
	parsed, err := url.Parse(request.Snapshot)
	if err != nil || request.Snapshot == "" {
		return "its peers by state sync"
	}
	return fault.Truncate(parsed.Scheme+"://"+parsed.Host, maxLength) // omit the path, which might hold a token too
}
