// Package config provides the commands "ozone getconf" and "ozone genconf".
package config

import (
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

type getconfOptions struct {
	key     string // --confKey, from Ozone: print the bare value
	asJSON  bool
	setOnly bool // --set-only
	oms     bool // --ozonemanagers, from Ozone
}

// NewGetconfCommand returns "ozone getconf".
func NewGetconfCommand(s *cli.Session) *cobra.Command {
	var o getconfOptions
	cmd := &cobra.Command{
		Use:   "getconf [key...]",
		Short: "Show the effective configuration and its sources",
		Long: `Show configuration keys with their effective values and the source of each: the default,
ozone-site.xml (--conf, OZONE_CONF_DIR), an environment variable OZONE-SITE.XML_key, or
-D.

  ozone getconf
  ozone getconf --set-only
  ozone getconf ozone.om.address ozone.s3g.http-address
  ozone getconf -confKey ozone.om.address      the bare value, for scripts
  ozone getconf -ozonemanagers                 the hosts of the metadata servers`,
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := s.Config()
			if err != nil {
				return err
			}
			if err := c.CheckReferences(append(args, o.key)...); err != nil {
				return ozerr.Wrap(ozerr.InvalidArgument, err, "configuration")
			}
			if o.oms {
				return printOMs(c, s.Out)
			}
			return runGetconf(o, c.Dump(), args, s.Out)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.key, "confKey", "", "print the bare value of this `key`")
	f.BoolVar(&o.oms, "ozonemanagers", false, "print the hosts of the configured metadata servers")
	f.BoolVar(&o.oms, "storagecontainermanagers", false, "the same: the metadata server has the duties of SCM")
	f.BoolVar(&o.setOnly, "set-only", false, "show only keys that are set")
	f.BoolVar(&o.asJSON, "json", false, "print a JSON array")
	return cmd
}

// printOMs prints the hosts of the configured oms in one line.
func printOMs(c *conf.Config, out io.Writer) error {
	addresses, err := c.OMAddresses()
	if err != nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err, "configuration")
	}
	var hosts []string
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return ozerr.Wrap(ozerr.InvalidArgument, err, "the address of a metadata server")
		}
		hosts = append(hosts, host)
	}
	_, err = fmt.Fprintln(out, strings.Join(hosts, " "))
	return err
}

// runGetconf prints the wanted settings, or all, with their sources. With --confKey (o.key), it prints one bare value.
func runGetconf(o getconfOptions, settings []conf.Setting, wanted []string, out io.Writer) error {
	if o.key != "" {
		chosen, err := choose(settings, []string{o.key})
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(out, chosen[0].Value)
		return err
	}
	chosen, err := choose(settings, wanted)
	if err != nil {
		return err
	}
	if o.setOnly { // --set-only
		chosen = slices.DeleteFunc(chosen, func(s conf.Setting) bool { return s.Source == conf.SourceDefault })
	}
	return cli.PrintList(out, o.asJSON, chosen, func(s conf.Setting) (any, string) {
		line := s.Name + "=" + s.Value
		if s.Source != conf.SourceDefault {
			line += "   (" + s.Source + ")"
		}
		return settingJSON{s.Name, s.Value, s.Source, s.Doc}, line + "\n"
	})
}

type settingJSON struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source string `json:"source"`
	Doc    string `json:"doc"`
}

// choose returns the wanted settings in the order of wanted, or all if wanted is empty.
func choose(settings []conf.Setting, wanted []string) ([]conf.Setting, error) {
	if len(wanted) == 0 {
		return settings, nil
	}
	var chosen []conf.Setting
	for _, name := range wanted {
		i := slices.IndexFunc(settings, func(s conf.Setting) bool {
			return s.Name == name || slices.Contains(s.Aliases, name)
		})
		if i < 0 {
			return nil, ozerr.New(ozerr.InvalidArgument,
				"Configuration %s is missing; \"ozone getconf\" lists all keys", name)
		}
		chosen = append(chosen, settings[i])
	}
	return chosen, nil
}
