package sharing

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
)

// outcome compares what a user can do after a change with what was wanted. It asks the rules that decide requests,
// because a share is only one of them.
type outcome struct {
	folder, user string
	wanted       Access
	otherShares  []Share        // of the same user
	question     authz.Question // has the user, and the bucket with its new policy
}

var (
	readActions  = []string{"s3:ListBucket", "s3:GetObject"}
	writeActions = []string{"s3:PutObject"} // a Deny of deletions alone leaves a folder useful
)

// checkUsable returns a Refusal if another rule would make the share useless.
func (o outcome) checkUsable() error {
	needed := map[Access][]string{Read: readActions, Write: append(writeActions, readActions...)}[o.wanted]
	for _, action := range needed {
		if decision := o.question.DecideForFolder(action, o.folder); !decision.Allowed {
			return refuse("%s would be denied %s: %s. Change that policy or the public access block first.",
				o.user, action, decision.Reason)
		}
	}
	return nil
}

// excess returns a sentence about the rule that gives the user more than was wanted, or "" if there is none.
func (o outcome) excess() string {
	var result string
	unwanted := []string{"s3:PutObject", "s3:DeleteObject"}
	switch o.wanted {
	case Write:
		return ""
	case Read:
		result = fmt.Sprintf("The folder is shared, but %s can also write to it", o.user)
	case None:
		result = fmt.Sprintf("The share has ended, but %s still has access", o.user)
		unwanted = append(unwanted, readActions...)
	}

	for _, other := range o.otherShares {
		// A folder for writing inside one for reading is no mistake.
		writesFromAbove := other.Access == Write && strings.HasPrefix(o.folder, other.Folder)
		remains := o.wanted == None && other.Overlaps(o.folder)
		if writesFromAbove || remains {
			return fmt.Sprintf("%s through the share of %s/%s. Change that share too.",
				result, o.question.Bucket.Name, other.Folder)
		}
	}
	for _, action := range unwanted {
		if decision := o.question.DecideForFolder(action, o.folder); decision.Allowed {
			return fmt.Sprintf("%s (%s): %s. Change that rule too.", result, action, decision.Reason)
		}
	}
	return ""
}
