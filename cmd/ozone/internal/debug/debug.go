// Package debug provides "ozone debug", which shows what the servers have stored, as JSON lines.
package debug

import (
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// NewCommand returns "ozone debug".
func NewCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("debug", "Show the stored form of keys, containers and metadata",
		`Show the stored form of keys, containers and metadata, as JSON lines. These commands change nothing.

  ozone debug key vol1/bucket1/notes.txt
  ozone debug replicas verify vol1/bucket1
  ozone debug container /data/datanode 7
  ozone debug om /data/om keys`,
		newKeyCommand(s), newReplicasCommand(s), newContainerCommand(s), newOMCommand(s))
}

// jsonLines writes JSON values, one on each line.
func jsonLines(w io.Writer) *json.Encoder {
	e := json.NewEncoder(w)
	e.SetEscapeHTML(false)
	return e
}
