package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/rollcall-dev/rollcall/internal/remedy"
)

// callerFromFlags returns the flags with which the user has selected the cluster and the network, such as --context and --namespace. When
// Rollcall suggests a command to the user, it adds these flags, because the command could otherwise act on another network. The result never
// includes a credential.
func callerFromFlags(cmd *cobra.Command) remedy.Caller {
	flags := cmd.Root().PersistentFlags()
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	caller := remedy.Caller{
		Via:        remedy.ViaPlugin,
		Kubeconfig: value("kubeconfig"),
		Context:    value("context"),
		Namespace:  value("namespace"),
		Network:    value("network"),
	}
	add := func(name, value string) {
		if value != "" {
			caller.Flags = append(caller.Flags, "--"+name, value)
		}
	}
	caller.Server = withoutCredentials(value("server"))
	for _, name := range []string{"cluster", "user", "as"} {
		add(name, value(name))
	}
	if groups, ok := flags.Lookup("as-group").Value.(pflag.SliceValue); ok {
		for _, group := range groups.GetSlice() {
			add("as-group", group)
		}
	}
	return caller
}

// callerWithoutNetwork is like callerFromFlags, but omits the namespace and the network. Commands that print a manifest use it, because the
// manifest itself specifies both.
func callerWithoutNetwork(cmd *cobra.Command) remedy.Caller {
	caller := callerFromFlags(cmd)
	caller.Namespace, caller.Network = "", ""
	return caller
}

// withoutCredentials removes "user:password@" from a server's address. The address may lack its scheme.
func withoutCredentials(server string) string {
	at := strings.LastIndex(server, "@")
	if scheme, _, found := strings.Cut(server[:at+1], "://"); found {
		return scheme + "://" + server[at+1:]
	}
	return server[at+1:]
}
