// The files of a table belong together. If an undo restores old files beside newer ones, readers get wrong rows without
// an error. So the last page of a plan counts the newer objects in the folders that the undo restores.

package client

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

const (
	// maxFolders is the number of restored folders above which the whole selection of the undo stands for them.
	maxFolders = 5
	// maxCountedPages keeps huge folders from delaying an undo by more than seconds. A page has about 10,000 objects.
	maxCountedPages = 100
)

// undoToken is the content of UndoPlan.Next.
type undoToken struct {
	Page       []byte   // om's token
	Incomplete bool     // an earlier page has found the history incomplete
	Folders    []string // that the earlier pages restore, see addFolder
}

// parseUndoToken reads UndoOptions.After. The token may come from an S3 user, who may see nothing outside the prefix.
func parseUndoToken(o UndoOptions) (token undoToken, err error) {
	if len(o.After) == 0 {
		return token, nil
	}
	err = json.Unmarshal(o.After, &token)
	isOutside := func(folder string) bool { return !strings.HasPrefix(folder, o.Prefix) }
	hasBadFolders := len(token.Folders) > maxFolders || slices.ContainsFunc(token.Folders, isOutside)
	if err != nil || hasBadFolders {
		return token, ozerr.New(ozerr.InvalidArgument, "the token is not that of the previous page of this undo")
	}
	return token, nil
}

// addFolder adds the folder of a restored key to t.Folders. prefix is that of the undo. To keep the list short, folders
// in the same tree are merged into their common parent. If the prefix is itself a folder, it stands for all of them.
func (t *undoToken) addFolder(prefix, key string) {
	folder := folderOf(key)
	last := len(t.Folders) - 1 // the keys are sorted
	switch {
	case strings.HasSuffix(prefix, "/") || len(folder) <= len(prefix): // the latter: the key is in no subfolder
		t.Folders = []string{prefix}
	case last >= 0 && t.Folders[last] == prefix:
		return // the prefix stands for all folders already
	case last >= 0 && len(ompb.CommonFolder(t.Folders[last], folder)) > len(folderOf(prefix)):
		// For example, sales/2026/jan/ and sales/2026/feb/ become sales/2026/.
		t.Folders[last] = ompb.CommonFolder(t.Folders[last], folder)
	case len(t.Folders) == maxFolders: // too many to name one by one
		t.Folders = []string{prefix}
	default:
		t.Folders = append(t.Folders, folder)
	}
}

// restoresFolder reports whether a step changes what a reader of its key's folder gets. The marker of a folder does not
// count if it exists anyway: pyarrow rewrites the markers of all folders above a table.
func (s *UndoStep) restoresFolder() bool {
	replacesMarker := s.Replaces && strings.HasSuffix(s.Version.Key, "/")
	becomesCurrent := !s.Deletes && !s.Noncurrent
	return becomesCurrent && !replacesMarker
}

// folderOf returns a key up to its last slash, or "".
func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// canMixStates reports whether an undo can leave the files of a folder in different states. With an incomplete history,
// even an exact undo keeps the objects that seem to be newer.
func (o UndoOptions) canMixStates(isIncomplete bool) bool {
	deletesNewer := o.Exact && !isIncomplete
	selectsAllChanges := o.Until.IsZero() && o.By == ""
	revertsEverything := deletesNewer && selectsAllChanges
	return !o.SingleKey && !revertsEverything
}

// describeFolders finds the folders in which an undo mixes restored objects with newer ones, which can break a table.
// It counts the newer objects in each restored folder. op is a request for the undo's plan, and began is the raft
// index at which the plan began.
//
// A table may also span several folders. So an enclosing folder is reported too if it has further newer objects.
func (c *Client) describeFolders(ctx context.Context, op *ompb.PlanUndo, began uint64,
	restored []string) (folders []undowarning.Folder, err error) {
	counter := newerCounter{client: c, undo: op, began: began, pagesLeft: maxCountedPages}
	inSubfolders := map[string]uint64{}
	for _, name := range withEnclosingFolders(restored, op.Prefix) {
		folder, err := counter.count(ctx, name)
		if err != nil {
			return nil, err
		}
		folder.Enclosing = !slices.Contains(restored, name)
		hasFurther := folder.Newer > inSubfolders[name]
		isOutermost := name == op.Prefix
		mayHaveFurther := folder.Unfinished && isOutermost
		addsInformation := hasFurther || mayHaveFurther
		if !folder.Enclosing || addsInformation {
			folders = append(folders, folder)
		}
		inSubfolders[parentOf(name, op.Prefix)] += folder.Newer
	}
	return folders, nil
}

// withEnclosingFolders returns the restored folders, and then the folders around them up to the undo's prefix. Each
// folder comes after its subfolders.
func withEnclosingFolders(restored []string, prefix string) []string {
	var enclosing []string
	for _, name := range restored {
		for name != prefix {
			name = parentOf(name, prefix)
			enclosing = append(enclosing, name)
		}
	}
	slices.Sort(enclosing)
	slices.Reverse(enclosing)
	return slices.Concat(restored, slices.Compact(enclosing))
}

// parentOf returns the folder that contains a folder, or the undo's prefix if that is longer.
func parentOf(folder, prefix string) string {
	parent := folderOf(strings.TrimSuffix(folder, "/"))
	if len(parent) < len(prefix) {
		return prefix
	}
	return parent
}

// newerCounter counts the newer objects that an undo keeps.
type newerCounter struct {
	client    *Client
	undo      *ompb.PlanUndo
	began     uint64
	pagesLeft int // for all folders together
}

// count counts the objects in a folder that the undo keeps although they are newer than the restored state. It repeats
// the request for the plan, with an option to count. The result is Unfinished if the budget of pages runs out.
func (n *newerCounter) count(ctx context.Context, name string) (undowarning.Folder, error) {
	folder := undowarning.Folder{Name: name}
	op := proto.CloneOf(n.undo)
	op.Prefix = name
	op.After = nil
	op.CountNewer = n.began
	for n.pagesLeft > 0 {
		n.pagesLeft--
		resp, err := n.client.submit(ctx, ompb.New(op))
		if err != nil {
			return folder, err
		}
		page := resp.GetUndoPlan()
		folder.Newer += page.GetNewer()
		folder.First = cmp.Or(folder.First, page.GetFirstNewer())
		op.After = page.GetNext()
		if len(op.After) == 0 {
			return folder, nil
		}
	}
	folder.Unfinished = true
	return folder, nil
}
