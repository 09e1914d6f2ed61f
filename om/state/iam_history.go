// The history of IAM says who has changed which document, and who has chosen which secret. Its rows are part of the
// history of settings, and expire with that history.

package state

import (
	"bytes"

	"google.golang.org/protobuf/proto"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/om/table"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// iamHistoryRows returns the prefix of the rows in table.SettingChanges. No bucket has the id 0.
func iamHistoryRows() []byte { return table.VersionsKey(0, "IAM") }

// noteDocuments records in the history of IAM that the request is about to store or delete documents.
func (c *call) noteDocuments(documents ...*ompb.IAMDocument) {
	for _, d := range documents {
		old := table.IAM.Get(c.tx, []byte(d.Name))
		hasAuthor := c.req.HasSigner() || c.req.UndoesSetting
		keepsKeys := len(d.Content) > 0 && len(d.Keys) == len(old.GetKeys())
		// A change that is neither signed nor part of a revocation is bookkeeping, such as the last use of a key. It is
		// recorded only if it deletes the document or changes the number of keys, so that the history still says whose
		// keys those were.
		if !hasAuthor && keepsKeys {
			continue
		}
		change := &ompb.IAMChange{Before: documentForHistory(d.Name, old), After: documentForHistory(d.Name, d)}
		change.ByRevocation = c.req.UndoesSetting
		for _, k := range d.Keys {
			if len(k.SealedSecret) > 0 {
				change.NewSecrets = append(change.NewSecrets, k.Id)
			}
		}
		c.noteIAMChange(change)
	}
}

// documentForHistory returns a copy of d without secrets. d may be nil.
func documentForHistory(name string, d *ompb.IAMDocument) *ompb.IAMDocument {
	kept := &ompb.IAMDocument{Name: name, Content: d.GetContent()}
	for _, k := range d.GetKeys() {
		kept.Keys = append(kept.Keys, &ompb.AccessKey{Id: k.Id, Inactive: k.Inactive})
	}
	return kept
}

func (c *call) noteIAMChange(change *ompb.IAMChange) {
	if c.recordsAuthors() {
		by := c.newAuthor()
		table.SettingChanges.Put(c.tx, append(iamHistoryRows(), by.Position...),
			&ompb.SettingChange{By: by, Iam: change})
	}
}

func (c *call) listIAMChanges(r *ompb.ListIAMChanges) (*ompb.Response, error) {
	if !c.recordsAuthors() {
		return nil, ozerr.New(ozerr.NotSupported,
			`the store records what a key opens only after "ozone admin om finalize"`)
	}
	page := &ompb.IAMHistory{KnownFromNs: c.clusterHistory().OldestNs}
	size := 0
	for row, change := range table.SettingChanges.Scan(c.tx, iamHistoryRows(), r.From) {
		if size > iamPage {
			page.Next = bytes.Clone(row)
			break
		}
		size += proto.Size(change)
		if change.By.DateNs >= r.SinceNs {
			page.Changes = append(page.Changes, change)
		}
	}
	return &ompb.Response{Result: &ompb.Response_IamHistory{IamHistory: page}}, nil
}
