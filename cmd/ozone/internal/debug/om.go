package debug

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/dataformat"
	"github.com/mini-ozone/mini-ozone/internal/ombackup"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/raftnode"
	"github.com/mini-ozone/mini-ozone/om/table"
)

func newOMCommand(s *cli.Session) *cobra.Command {
	var names []string
	for _, t := range omTables() {
		names = append(names, t.name)
	}
	return &cobra.Command{
		Use:   "om <directory or backup> <table>",
		Short: "Show a table of the metadata",
		Long: `Show the rows of a table of the metadata, one on each line. The metadata is that of a stopped
metadata server (ozone.om.db.dirs), or a backup: "ozone admin om backup" makes one while the
metadata server is running.

The tables are ` + strings.Join(names, ", ") + `.

  ozone admin om backup /backups
  ozone debug om /backups buckets
  ozone debug om /backups keys | jq 'select((.row.size // 0 | tonumber) > 1000000)'`,
		RunE: func(_ *cobra.Command, args []string) error {
			i := slices.Index(names, args[1])
			if i < 0 {
				return cli.Usagef("unknown table %q; the tables are %s", args[1], strings.Join(names, ", "))
			}
			return runOM(args[0], omTables()[i], s)
		},
	}
}

// runOM prints a table from a metadata directory or from a backup.
func runOM(path string, t omTable, s *cli.Session) error {
	if err := dataformat.CheckDir(path); err != nil { // refuses a format that this release cannot read
		return err
	}
	dir := filepath.Join(path, "table")
	if _, err := os.Stat(dir); err != nil { // no database, so path is a backup
		temp, err := os.MkdirTemp("", "ozone-debug-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(temp) }() // a leftover does no harm
		dir = filepath.Join(temp, "table")
		if err := unpack(path, dir); err != nil {
			return ozerr.Wrap(ozerr.InvalidArgument, err, "%s", path)
		}
	}
	db, err := table.Open(dir, table.Options{ReadOnly: true})
	if err != nil {
		return ozerr.Wrap(ozerr.InvalidArgument, err,
			`open the database of a stopped metadata server (for a running one use "ozone admin om backup")`)
	}
	err = dump(db, t, s)
	return errors.Join(err, db.Close())
}

// unpack makes a database in dir from the backup file at path, or from the newest backup in that directory.
func unpack(path, dir string) error {
	file, _, _, err := ombackup.Find(path)
	if err != nil {
		return err
	}
	_, stream, err := ombackup.Open(file)
	if err != nil {
		return err
	}
	_, _, err = raftnode.Unpack(dir, stream)
	return errors.Join(err, stream.Close())
}

// dump prints each row of a table as a line of JSON.
func dump(db *table.DB, t omTable, s *cli.Session) error {
	view := db.View()
	defer view.Discard()
	lines := jsonLines(s.Out)
	printRow := func(key []byte, m proto.Message) error {
		row, err := protojson.Marshal(m)
		if err != nil {
			return err
		}
		return lines.Encode(struct {
			Key string          `json:"key"`
			Row json.RawMessage `json:"row"`
		}{readable(key), row})
	}
	var printErr error
	t.scan(view, func(key []byte, m proto.Message) bool {
		printErr = printRow(key, m)
		return printErr == nil
	})
	return errors.Join(printErr, view.Err())
}
