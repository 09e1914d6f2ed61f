package history

import (
	"github.com/mini-ozone/mini-ozone/internal/undowarning"
	"github.com/mini-ozone/mini-ozone/s3g/request"
)

// warning is a warning of a page of an undo. The console adds up the counts of all pages.
type warning struct {
	undowarning.Warning
	Text string
}

// describeWarnings returns the warnings that the caller may see. by is the user whose changes are undone.
func (s *Service) describeWarnings(r *request.Request, on *request.Resource, list undowarning.List,
	by string) []warning {
	worded := []warning{}
	for _, w := range list {
		revealsUploads := w.Kind == undowarning.Uploads
		if revealsUploads && s.Access.Allow(r.Unrecorded(), on, "s3:ListBucketMultipartUploads", r.KeyRef()) != nil {
			continue
		}
		worded = append(worded, warning{Warning: w, Text: w.Kind.Text(by)})
	}
	return worded
}

// folder is a folder in which an undo restores objects.
type folder struct {
	Name        string
	Warning     string // about the newer objects that stay there; "": there are none
	Consequence string // of the warning
}

func describeFolders(folders []undowarning.Folder) []folder {
	worded := []folder{}
	for _, f := range folders {
		worded = append(worded, folder{f.Name, f.Text(), f.Consequence()})
	}
	return worded
}
