package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

// maxMissing is the number of missing objects that a report lists without --all.
const maxMissing = 1000

type missingObject struct {
	Volume  string `json:"volume"`
	Bucket  string `json:"bucket"`
	Key     string `json:"key"`
	Version string `json:"versionId,omitempty"`
	Part    uint32 `json:"partNumber,omitempty"`
	Size    uint64 `json:"size"`
	// See client.MissingObject.
	Datanodes []string `json:"datanodes,omitempty"`
}

// missingObjects collects the unreadable objects that walk yields. Unless all is set, it stops after
// maxMissing of them, and prints a hint to notes.
func missingObjects(ctx context.Context, all bool, walk func(context.Context, func(client.MissingObject) error) error,
	notes io.Writer) ([]missingObject, error) {
	list := []missingObject{}
	err := walk(ctx, func(o client.MissingObject) error {
		if !all && len(list) == maxMissing {
			return cli.ErrEnough
		}
		list = append(list, missingObject{o.Volume, o.Bucket, o.Key, o.VersionID, o.Part, o.Size, o.Nodes})
		return nil
	})
	if errors.Is(err, cli.ErrEnough) {
		fmt.Fprintf(notes, "Listed the first %d missing objects only. Use -a for all.\n", maxMissing)
		err = nil
	}
	return list, err
}

func missingText(title string, list []missingObject) string {
	if len(list) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString(heading(title))
	for _, o := range list {
		name := "/" + o.Volume + "/" + o.Bucket + "/" + o.Key
		if o.Version != "" {
			name += " (version " + o.Version + ")"
		}
		if o.Part != 0 {
			name += fmt.Sprintf(" (part %d of an unfinished upload)", o.Part)
		}
		state := "lost"
		if len(o.Datanodes) > 0 {
			state = "unavailable, may be on a datanode that is down or has a failed disk: " +
				strings.Join(o.Datanodes, ", ")
		}
		fmt.Fprintf(&b, "%s: %s\n", name, state)
	}
	return b.String()
}
