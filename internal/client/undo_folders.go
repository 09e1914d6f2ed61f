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

// parseUndoToken decodes o.After, the token for the next page of an undo. An S3 user could forge a token to see folders
// outside o.Prefix, so a token that lists such folders is refused.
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

// addFolder adds the folder of a restored key to t.Folders, the folders that are later searched for newer objects. Keys
// must be added in sorted order.
//
// prefix is the key prefix of the whole undo. Whenever listing single folders makes no sense, the list collapses into
// that one prefix.
func (t *undoToken) addFolder(prefix, key string) {
	if isCovered := len(t.Folders) == 1 && t.Folders[0] == prefix; isCovered {
		return // the prefix covers every key of the undo
	}
	if strings.HasSuffix(prefix, "/") {
		t.Folders = []string{prefix} // the user has asked to undo one folder, so report on that folder as a whole
		return
	}

	folder := folderOf(key)
	if len(folder) <= len(prefix) {
		// The folder contains the whole undo, as db/ does for the prefix db/part. Do not report beyond the prefix.
		t.Folders = []string{prefix}
		return
	}

	if merged := t.mergeIntoLastFolder(prefix, folder); merged {
		return
	}
	if len(t.Folders) == maxFolders {
		t.Folders = []string{prefix} // too many folders to report one by one
		return
	}
	t.Folders = append(t.Folders, folder)
}

// mergeIntoLastFolder tries to widen the last entry of t.Folders to cover folder too, and reports whether it has
// succeeded. Merging keeps the list short: sales/jan/ and sales/feb/ become sales/. Folders arrive in sorted order, so
// the last entry is the closest relative.
func (t *undoToken) mergeIntoLastFolder(prefix, folder string) bool {
	if len(t.Folders) == 0 {
		return false
	}
	last := len(t.Folders) - 1
	if t.Folders[last] == prefix { // covers every folder of the undo already
		return true
	}

	commonParent := ompb.CommonFolder(t.Folders[last], folder)
	undoRoot := folderOf(prefix)
	if len(commonParent) <= len(undoRoot) {
		// All keys of the undo share this parent, so it does not make the two folders related.
		return false
	}
	t.Folders[last] = commonParent
	return true
}

// changesFolderContent reports whether a step changes what a reader of its key's folder gets. The marker of a folder
// does not count if it exists anyway: pyarrow rewrites the markers of all folders above a table.
func (s *UndoStep) changesFolderContent() bool {
	replacesMarker := s.Replaces && strings.HasSuffix(s.Version.Key, "/")
	becomesCurrent := !s.Deletes && !s.Noncurrent
	return becomesCurrent && !replacesMarker
}

// folderOf returns a key up to its last slash, or "".
func folderOf(key string) string { return key[:strings.LastIndexByte(key, '/')+1] }

// mayLeaveNewerObjects reports whether an undo can leave newer objects beside the restored objects of a folder. With an
// incomplete history, even an exact undo keeps the objects that seem to be newer.
func (o UndoOptions) mayLeaveNewerObjects(isIncomplete bool) bool {
	deletesNewer := o.Exact && !isIncomplete
	selectsAllChanges := o.Until.IsZero() && o.By == ""
	revertsEverything := deletesNewer && selectsAllChanges
	return !o.SingleKey && !revertsEverything
}

// describeFolders counts the "newer" objects in each restored folder: objects that were written after the time to which
// the undo returns, and that the undo does not delete. A mix of old and new files corrupts a dataset such as a Parquet
// table. planRequest is the request that planned the undo, at the raft index planIndex.
//
// A dataset may span several folders, so the enclosing folders are counted too, up to the undo's prefix. They are
// reported only if they add to the counts of their subfolders.
func (c *Client) describeFolders(ctx context.Context, planRequest *ompb.PlanUndo, planIndex uint64,
	restored []string) ([]undowarning.Folder, error) {
	prefix := planRequest.Prefix
	counter := newerCounter{client: c, planRequest: planRequest, planIndex: planIndex, pagesLeft: maxCountedPages}
	var reported []undowarning.Folder

	// Subfolders come before their parent, so a folder's entry in this map is complete when the loop reaches it.
	newerInSubfolders := map[string]uint64{}
	for _, name := range withEnclosingFolders(restored, prefix) {
		folder, err := counter.count(ctx, name)
		if err != nil {
			return nil, err
		}
		isRestored := slices.Contains(restored, name)
		folder.Enclosing = !isRestored

		addsToCount := folder.Newer > newerInSubfolders[name]
		// A count that has run out of pages may have missed objects. Say so only once, for the outermost folder.
		mayAddToCount := folder.PartlyCounted && name == prefix
		deservesWarning := addsToCount || mayAddToCount
		if isRestored || deservesWarning {
			reported = append(reported, folder)
		}
		newerInSubfolders[parentOf(name, prefix)] += folder.Newer
	}
	return reported, nil
}

// withEnclosingFolders returns the restored folders, followed by all their ancestors up to the undo's prefix. No
// restored folder may contain another, which addFolder ensures. Each folder then appears once, after its subfolders.
func withEnclosingFolders(restored []string, prefix string) []string {
	var enclosing []string
	for _, name := range restored {
		for name != prefix {
			name = parentOf(name, prefix)
			enclosing = append(enclosing, name)
		}
	}
	slices.Sort(enclosing)
	slices.Reverse(enclosing) // puts a/b/ before a/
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
	client      *Client
	planRequest *ompb.PlanUndo
	planIndex   uint64
	pagesLeft   int // for all folders together
}

// count counts the objects in a folder that are newer than the restored state, and that the undo will not remove. All
// calls share a budget of pages. If the budget runs out, the result is a lower bound, marked as PartlyCounted.
func (n *newerCounter) count(ctx context.Context, folderName string) (undowarning.Folder, error) {
	// Repeat the request that planned the undo, for this folder only and from the first page.
	request := proto.CloneOf(n.planRequest)
	request.Prefix = folderName
	request.After = nil
	// Ask for counts instead of steps, for the undo that was planned at this raft index.
	request.CountNewer = n.planIndex

	folder := undowarning.Folder{Name: folderName}
	for n.pagesLeft > 0 {
		n.pagesLeft--
		resp, err := n.client.submit(ctx, ompb.New(request))
		if err != nil {
			return folder, err
		}
		page := resp.GetUndoPlan()
		folder.Newer += page.GetNewer()
		folder.First = cmp.Or(folder.First, page.GetFirstNewer()) // a key to show as an example
		request.After = page.GetNext()
		if len(request.After) == 0 {
			return folder, nil
		}
	}
	folder.PartlyCounted = true
	return folder, nil
}
