package config

import (
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
	"github.com/mini-ozone/mini-ozone/internal/datafolder"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// NewGenconfCommand returns "ozone genconf".
func NewGenconfCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "genconf <directory>",
		Short: "Write a template of ozone-site.xml with every key",
		Long: `Write an ozone-site.xml into a directory. It has every key with its default and a
description, commented out. An existing file is kept.

  ozone genconf /etc/ozone
  OZONE_CONF_DIR=/etc/ozone ozone getconf`,
		RunE: func(_ *cobra.Command, args []string) error { return runGenconf(args[0], s.Out) },
	}
}

func runGenconf(folder string, out io.Writer) error {
	dir, err := datafolder.ParseOne(folder)
	if err != nil {
		return cli.Usagef("%v", err)
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	file := filepath.Join(dir, conf.SiteFile)
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		return ozerr.New(cli.FileExists, "%s already exists", file)
	}
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, siteTemplate(conf.Keys()))
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s has been written.\n", file)
	return err
}

// siteTemplate returns a configuration file in which every property is commented out.
func siteTemplate(keys []conf.Key) string {
	var b strings.Builder
	b.WriteString(xml.Header)
	b.WriteString("<configuration>\n")
	for _, k := range keys {
		fmt.Fprintf(&b, "\n  <!-- %s\n  <property><name>%s</name><value>%s</value></property>\n  -->\n",
			escapeXML(k.Doc), escapeXML(k.Name), escapeXML(k.Default))
	}
	b.WriteString("\n</configuration>\n")
	return b.String()
}

// escapeXML makes text safe in an element and, without "--", in a comment.
func escapeXML(text string) string {
	var b strings.Builder
	_ = xml.EscapeText(&b, []byte(strings.ReplaceAll(text, "--", "- -"))) // a Builder never fails
	return b.String()
}
