package devnet

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/rollcall-dev/rollcall/internal/chain"
)

// The URLs for joining an existing chain may contain API keys. The generated manifest is meant to be kept in version
// control, so this file replaces such URLs with references to a Secret.

// credential is a URL that may contain a secret. The manifest omits the URL, and refers to an environment variable
// that is set from a Secret.
type credential struct {
	variable string
	address  chain.Endpoint
}

// credentials returns the URLs that the manifest must omit:
//   - RPC URLs that may contain an API key;
//   - download URLs that have credentials, or the same host as such an RPC URL.
func (j *Join) credentials() (all []credential) {
	if j == nil {
		return nil
	}
	var privateHosts []string
	for i, endpoint := range j.RPC {
		if chain.MayHoldCredentials(string(endpoint)) {
			all = append(all, credential{chain.CredentialPrefix + strconv.Itoa(i+1), endpoint})
			if u, err := url.Parse(string(endpoint)); err == nil {
				privateHosts = append(privateHosts, u.Hostname())
			}
		}
	}
	downloads := []credential{
		{chain.CredentialPrefix + "GENESIS", chain.Endpoint(j.GenesisURL)},
		{chain.CredentialPrefix + "SNAPSHOT", chain.Endpoint(j.SnapshotURL)},
	}
	for _, download := range downloads {
		u, err := url.Parse(string(download.address))
		if err != nil {
			continue
		}
		if chain.HasCredentials(string(download.address)) || slices.Contains(privateHosts, u.Hostname()) {
			all = append(all, download)
		}
	}
	return all
}

// manifestURL returns a URL, or a reference to its environment variable if the URL may contain a credential.
func (j *Join) manifestURL(address string) string {
	for _, c := range j.credentials() {
		if string(c.address) == address {
			return "{" + c.variable + "}"
		}
	}
	return address
}

// manifestRPC returns the manifestURL of each RPC node.
func (j *Join) manifestRPC() (all []string) {
	for _, endpoint := range j.RPC {
		all = append(all, j.manifestURL(string(endpoint)))
	}
	return all
}

// addCredentials gives the node container of a StatefulSet the variables that its arguments refer to.
func (j *Join) addCredentials(statefulSet *yaml.Node) error {
	podSpec := yamlField(yamlField(yamlField(statefulSet.Content[0], "spec"), "template"), "spec")
	env := yamlField(yamlField(podSpec, "containers").Content[0], "env")
	for _, c := range j.credentials() {
		const format = "{name: %s, valueFrom: {secretKeyRef: {name: %s, key: %[1]s}}}"
		entry, err := parseDocuments(fmt.Appendf(nil, format, c.variable, chain.CredentialSecret))
		if err != nil {
			return err
		}
		env.Content = append(env.Content, entry[0].Content[0])
	}
	return nil
}

// credentialAdvice explains how to supply the addresses that the manifest leaves out.
func (o *Options) credentialAdvice() []string {
	omitted := o.Join.credentials()
	if len(omitted) == 0 {
		return nil
	}
	advice := fmt.Sprintf("The manifest omits the addresses that may contain credentials. The nodes start once a Secret has them in full:\n"+
		"  kubectl -n %s create secret generic %s", o.Name, chain.CredentialSecret)
	for _, c := range omitted {
		advice += fmt.Sprintf(" \\\n    --from-literal=%s='%s'", c.variable, c.address)
	}
	return []string{advice}
}

// snapshotAdvice warns that the manifest contains the snapshot's URL, whose path may have a token. A path alone does not make the
// manifest omit the URL, because every snapshot URL has a path. Users of a public snapshot would otherwise have to create a Secret
// before their nodes could start.
func (j *Join) snapshotAdvice() []string {
	if !chain.MayHoldCredentials(j.manifestURL(j.SnapshotURL)) {
		return nil
	}
	return []string{"The manifest contains the snapshot's URL. If its path has a token, append #private to the URL, and the nodes read it from a Secret."}
}
