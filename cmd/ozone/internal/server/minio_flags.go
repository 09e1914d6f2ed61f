package server

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ignoredFlag is a global or hidden flag of MinIO's server that has no effect here. It is accepted, so that existing
// command lines start.
type ignoredFlag struct {
	name     string
	isSwitch bool // it has no value
	why      string
}

// ignoredFlags returns the flags of MinIO's server that are accepted but have no effect, each with the reason.
func ignoredFlags() []ignoredFlag {
	const (
		compatible = "the store always computes ETags as S3 does"
		network    = "the store chooses the limits and buffers of its connections itself"
		logFile    = "the log goes to standard error"
	)
	return []ignoredFlag{
		{name: "compat", isSwitch: true, why: compatible},
		{name: "no-compat", isSwitch: true, why: compatible},
		{name: "anonymous", isSwitch: true, why: "the log may contain names and addresses"},
		{name: "interface", why: "--address alone says where the server listens"},
		{name: "crossdomain-xml", why: "the server has no crossdomain.xml"},
		{name: "memlimit", why: "mini.memory sets the limit of memory"},
		{name: "listeners", why: network},
		{name: "shutdown-timeout", why: network},
		{name: "idle-timeout", why: network},
		{name: "read-header-timeout", why: network},
		{name: "conn-user-timeout", why: network},
		{name: "dns-cache-ttl", why: network},
		{name: "max-idle-conns-per-host", why: network},
		{name: "send-buf-size", why: network},
		{name: "recv-buf-size", why: network},
		{name: "log-dir", why: logFile},
		{name: "log-size", why: logFile},
		{name: "log-prefix", why: logFile},
		{name: "log-compress", isSwitch: true, why: logFile},
	}
}

// addHiddenFlags defines the flags that only command lines for MinIO have.
func (o *options) addHiddenFlags(flags *pflag.FlagSet) {
	flags.StringVarP(&o.configDir, "config-dir", "C", "", "MinIO's former `folder` of settings, with certs in it")
	flags.Lookup("config-dir").Hidden = true
	for _, f := range ignoredFlags() {
		if f.isSwitch {
			flags.Bool(f.name, false, f.why)
		} else {
			flags.String(f.name, "", f.why)
		}
		flags.Lookup(f.name).Hidden = true
	}
}

// flagWarnings returns a warning for each MinIO flag on the command line that this server wholly or partly ignores.
func flagWarnings(flags *pflag.FlagSet) (warnings []string) {
	for _, f := range ignoredFlags() {
		if flags.Changed(f.name) {
			warnings = append(warnings, fmt.Sprintf("--%s has no effect: %s", f.name, f.why))
		}
	}
	if flags.Changed("config-dir") {
		warnings = append(warnings,
			"--config-dir has no effect, except that its folder certs is the default of --certs-dir")
	}
	return warnings
}

// WithLeadingSwitches lets boolean flags stand before the command, as in "minio --quiet server". cobra would take
// "server" for the value of --quiet. So the flag is rewritten as --quiet=true. The arguments of other commands are
// returned as they are.
func WithLeadingSwitches(root *cobra.Command, args []string) []string {
	commandAt := slices.Index(args, commandName)
	server, _, err := root.Find([]string{commandName})
	if commandAt < 1 || err != nil {
		return args
	}
	rewritten := slices.Clone(args)
	for i, arg := range args[:commandAt] {
		name, isLong := strings.CutPrefix(arg, "--")
		flag := server.Flags().Lookup(name)
		isSwitch := flag != nil && flag.Value.Type() == "bool"
		if isLong && isSwitch {
			rewritten[i] += "=true"
		}
	}
	if found, _, _ := root.Find(rewritten); found != server { // "server" was only an argument of another command
		return args
	}
	return rewritten
}
