package devnet

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// credential is an address that the manifest only refers to.
type credential struct {
	variable string
	address  chain.Endpoint
}

// mayHoldCredential reports whether an RPC address has a part in which providers put API keys.
func mayHoldCredential(e chain.Endpoint) bool {
	u, err := url.Parse(string(e))
	return err != nil || u.User != nil || u.RawQuery != "" || strings.Trim(u.Path, "/") != ""
}

// credentials returns the RPC addresses that may contain a credential, and the downloads that have
// a user name or come from the host of such an address. A snapshot's query may be a signature, and its
// fragment, which no request includes, is how a user marks a token in the path.
func (j *Join) credentials() (all []credential) {
	if j == nil {
		return nil
	}
	var hosts []string
	for i, e := range j.RPC {
		if mayHoldCredential(e) {
			all = append(all, credential{chain.CredentialPrefix + strconv.Itoa(i+1), e})
			if u, err := url.Parse(string(e)); err == nil {
				hosts = append(hosts, u.Hostname())
			}
		}
	}
	for _, download := range []credential{{chain.CredentialPrefix + "GENESIS", chain.Endpoint(j.Genesis)}, {chain.CredentialPrefix + "SNAPSHOT", chain.Endpoint(j.Snapshot)}} {
		if u, err := url.Parse(string(download.address)); err == nil && (u.User != nil || slices.Contains(hosts, u.Hostname()) || u.RawQuery+u.Fragment != "" && string(download.address) == j.Snapshot) {
			all = append(all, download)
		}
	}
	return all
}

// public returns an address as the manifest may contain it.
func (j *Join) public(address string) string {
	for _, c := range j.credentials() {
		if string(c.address) == address {
			return "{" + c.variable + "}"
		}
	}
	return address
}

// publicRPC returns the RPC addresses as the manifest may contain them.
func (j *Join) publicRPC() (all []string) {
	for _, e := range j.RPC {
		all = append(all, j.public(string(e)))
	}
	return all
}

// addCredentials gives the node container of a StatefulSet the variables that its arguments refer to.
func (j *Join) addCredentials(set *yaml.Node) error {
	env := field(field(field(field(field(set.Content[0], "spec"), "template"), "spec"), "containers").Content[0], "env")
	for _, c := range j.credentials() {
		entry, err := documents(fmt.Appendf(nil, "{name: %s, valueFrom: {secretKeyRef: {name: %s, key: %[1]s}}}", c.variable, chain.CredentialSecret))
		if err != nil {
			return err
		}
		env.Content = append(env.Content, entry[0].Content[0])
	}
	return nil
}

// credentialAdvice explains how to supply the addresses that the manifest leaves out.
func (o *Options) credentialAdvice() []string {
	all := o.Join.credentials()
	if len(all) == 0 {
		return nil
	}
	text := fmt.Sprintf("The manifest omits the addresses that may contain credentials. The nodes start once a Secret has them in full:\n"+
		"  kubectl -n %s create secret generic %s", o.Name, chain.CredentialSecret)
	for _, c := range all {
		text += fmt.Sprintf(" \\\n    --from-literal=%s='%s'", c.variable, c.address)
	}
	return []string{text}
}

// snapshotAdvice reports a snapshot's URL in the manifest. To omit every URL with a path would keep the
// nodes with a public snapshot from starting until the user has created a Secret.
func (j *Join) snapshotAdvice() []string {
	if !chain.MayHoldCredentials(j.public(j.Snapshot)) {
		return nil
	}
	return []string{"The manifest contains the snapshot's URL. If its path has a token, append #private to the URL, and the nodes read it from a Secret."}
}
