package cluster

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/rollcall-dev/rollcall/test/cluster/internal/render"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/sandbox"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/state"
	"github.com/rollcall-dev/rollcall/test/cluster/internal/supervisor"
)

// memberLetters end the names of a group's members, in the order of their numbers.
const memberLetters = "abcdefgh"

var memberName = regexp.MustCompile(`-[` + memberLetters + `]$`)

// delayOrder sets the delay of a member's uplink.
const delayOrder = "delay"

// member returns the number of the member that the options ask for, or 0.
func (o Options) member() int {
	if !o.Member {
		return 0
	}
	return strings.IndexByte(memberLetters, o.Name[len(o.Name)-1]) + 1
}

func (o Options) checkMember() error {
	switch {
	case !o.Member:
	case !memberName.MatchString(o.Name):
		return fmt.Errorf("%w: name %q: a member's name ends with -a to -h", ErrBadOption, o.Name)
	case o.Mode != state.Full || o.Nodes > 1:
		return fmt.Errorf("%w: a member has exactly one node: omit --control-plane, --nodes and NODES", ErrBadOption)
	case o.State != "" && filepath.Base(o.State) != o.Name:
		return fmt.Errorf("%w: members find each other by their state directories: end --state with /%s, or omit it", ErrBadOption, o.Name)
	}
	return nil
}

// newUplink describes a member's link. parent is the directory with the states of all members,
// opened before the sandbox's mounts could hide it. Its descriptor also keeps the paths short.
func newUplink(parent *os.File, spec state.Spec) *sandbox.Uplink {
	u := &sandbox.Uplink{Peers: map[string][]netip.Prefix{}}
	for i, letter := range memberLetters {
		socket := fmt.Sprintf("/proc/self/fd/%d/%s%c/uplink.sock", parent.Fd(), spec.Name[:len(spec.Name)-1], letter)
		if i+1 == spec.Member {
			u.Socket = socket
			continue
		}
		for _, r := range render.MemberRanges(i + 1) {
			u.Peers[socket] = append(u.Peers[socket], netip.MustParsePrefix(r))
		}
	}
	return u
}

func (c *Cluster) runningMember() (state.Spec, error) {
	spec, _, err := c.running()
	if err == nil && spec.Member == 0 {
		err = fmt.Errorf("%w: cluster %s is not connected to other clusters: create it with --member", ErrBadOption, spec.Name)
	}
	return spec, err
}

// Delay holds back every packet that a member sends to other members.
func (c *Cluster) Delay(ctx context.Context, d time.Duration) error {
	if _, err := c.runningMember(); err != nil {
		return err
	}
	return supervisor.NewClient(c.dir.ControlSocket()).Order(ctx, delayOrder, d.String())
}

// noCut removes the table "cut", whether or not it exists.
const noCut = "add table ip cut\ndelete table ip cut\n"

// cutRules drop the uplink's packets to and from a range, outside of kube-proxy's translation.
// The host's connections to the API server arrive at the uplink's own address.
const cutRules = `table ip cut {
	chain incoming {
		type filter hook prerouting priority -300
		iifname %[1]q ip daddr %[2]s drop
		ip daddr %[3]s drop
	}
	chain outgoing {
		type filter hook postrouting priority 300
		oifname %[1]q ip saddr %[2]s drop
	}
}
`

// Cut disconnects a member, or only its API server, from the other members and from the host. It
// replaces an earlier cut, and closes no connection. Everything inside the member continues.
func (c *Cluster) Cut(ctx context.Context, onlyAPIServer bool) error {
	spec, err := c.runningMember()
	if err != nil {
		return err
	}
	addresses := "0.0.0.0/0"
	if onlyAPIServer {
		addresses = render.ServiceIP(spec.Member)
	}
	return c.nft(ctx, spec, noCut+fmt.Sprintf(cutRules, sandbox.UplinkDevice, addresses, render.UplinkIP(spec.Member)))
}

// Heal undoes Cut.
func (c *Cluster) Heal(ctx context.Context) error {
	spec, err := c.runningMember()
	if err != nil {
		return err
	}
	return c.nft(ctx, spec, noCut)
}

// nft applies rules in the cluster's network namespace, in one transaction.
func (c *Cluster) nft(ctx context.Context, spec state.Spec, rules string) error {
	cmd, err := c.Exec(ctx, []string{spec.Programs["nft"], "-f", "-"})
	if err != nil {
		return err
	}
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("change the packet filter of cluster %s: %w: %s", spec.Name, err, bytes.TrimSpace(out))
	}
	return nil
}
