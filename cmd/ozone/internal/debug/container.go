package debug

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/datanode/store"
	"github.com/mini-ozone/mini-ozone/datanode/store/format"
	"github.com/mini-ozone/mini-ozone/datanode/vfs"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newContainerCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "container <directory> <id>",
		Short: "Show the records of a container on a disk of this machine",
		Long: `Show the records of a container in a data directory of a datanode (hdds.datanode.dir), and where
its log is damaged. Every checksum is verified except those of synced data, which the datanode
verifies in the background. The datanode may be running.

  ozone debug container /data/datanode 7`,
		RunE: func(_ *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[1], 10, 64)
			if err != nil {
				return cli.Usagef("%q is not the id of a container", args[1])
			}
			path, err := findLog(args[0], id)
			if err != nil {
				return err
			}
			return runContainer(path, s)
		},
	}
}

// findLog returns the path of the log of a container below a directory.
func findLog(dir string, id uint64) (string, error) {
	name := fmt.Sprintf("%016x.log", id)
	found := ""
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == name {
			found = path
			return fs.SkipAll
		}
		return err
	})
	if err == nil && found == "" {
		err = ozerr.New(ozerr.ContainerNotFound, "no container %d in %s", id, dir)
	}
	return found, err
}

type recordJSON struct {
	Offset      int64  `json:"offset"`
	Type        string `json:"type"`
	LocalID     uint64 `json:"localID,omitempty,string"`
	BlockOffset uint64 `json:"blockOffset,omitempty"`
	Length      uint32 `json:"length,omitempty"`
	BlockLength uint64 `json:"blockLength,omitempty"`
}

// runContainer prints the records and the damaged ranges of a container's log. It fails if there is damage.
func runContainer(path string, s *cli.Session) (err error) {
	f, err := vfs.Disk{}.Open(path)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	f = store.WithZerosForBadSectors(f) // a bad sector then shows up as damage, and does not end the scan
	h, err := format.ReadFileHeader(f)
	headerLost := errors.Is(err, format.ErrHeaderLost)
	if headerLost {
		// The scan needs the salt from the header to verify the records.
		h.Salt, err = format.RecoverSalt(f)
	}
	if err != nil {
		return ozerr.Wrap(ozerr.ChecksumMismatch, err, "%s", path)
	}
	write := jsonLines(s.Out)
	if err := write.Encode(map[string]any{"file": path, "containerID": h.Container}); err != nil {
		return err
	}
	result, err := format.Scan(f, h.Salt, format.FileHeaderSize, func(r format.Found) error {
		return write.Encode(recordJSON{r.Off, typeName(r.Type), r.Local, r.BlockOffset, r.PayloadLen, r.BlockLength})
	})
	if err != nil {
		return err
	}
	if headerLost {
		result.Corrupt = append(result.Corrupt, format.Gap{End: format.FileHeaderSize})
	}
	for _, gap := range result.Corrupt {
		if err := write.Encode(map[string]int64{"damagedFrom": gap.Off, "damagedTo": gap.End}); err != nil {
			return err
		}
	}
	if len(result.Corrupt) > 0 {
		return ozerr.New(ozerr.ChecksumMismatch, "%s is damaged; the datanode replaces it with another replica",
			filepath.Base(path))
	}
	return nil
}

func typeName(t format.Type) string {
	return cmp.Or(map[format.Type]string{
		format.Data: "data", format.Whole: "whole block", format.Commit: "commit", format.Delete: "delete",
		format.Mark: "mark",
	}[t], strconv.Itoa(int(t)))
}
