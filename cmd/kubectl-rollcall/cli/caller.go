package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// callerOf returns the flags by which the user has selected the network. Advice repeats them, because the
// same command without them could act on another network. It never repeats a credential.
func callerOf(cmd *cobra.Command) remedy.Caller {
	flags := cmd.Root().PersistentFlags()
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	to := remedy.Caller{Via: remedy.ViaPlugin, Kubeconfig: value("kubeconfig"), Context: value("context"), Namespace: value("namespace"), Network: value("network")}
	add := func(name, value string) {
		if value != "" {
			to.Flags = append(to.Flags, "--"+name, value)
		}
	}
	to.Server = withoutUser(value("server"))
	for _, name := range []string{"cluster", "user", "as"} {
		add(name, value(name))
	}
	if groups, ok := flags.Lookup("as-group").Value.(pflag.SliceValue); ok {
		for _, group := range groups.GetSlice() {
			add("as-group", group)
		}
	}
	return to
}

// applierOf is callerOf for a command that prints a manifest, which has its own namespace and network.
func applierOf(cmd *cobra.Command) remedy.Caller {
	to := callerOf(cmd)
	to.Namespace, to.Network = "", ""
	return to
}

// withoutUser removes the credentials from a server's address, which may lack its scheme.
func withoutUser(server string) string {
	at := strings.LastIndex(server, "@")
	if scheme, _, found := strings.Cut(server[:at+1], "://"); found {
		return scheme + "://" + server[at+1:]
	}
	return server[at+1:]
}
