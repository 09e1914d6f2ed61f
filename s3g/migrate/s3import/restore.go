// In a restore, whatever the destination has is newer than the source, however it got there and whatever its date is.
// Even the absence of a setting may be a later decision. So a restore fills only a bucket that it has created itself,
// and replaces nothing that arrives there meanwhile.

package s3import

import "github.com/mini-ozone/mini-ozone/internal/ozerr"

// refuseExisting returns the error with which a restore ends if the destination has the bucket.
func (b *bucketImport) refuseExisting() error {
	return ozerr.New(ozerr.InvalidRequest, `nothing was changed, because bucket %s exists. Use "ozone undo", or `+
		"restore the bucket into another store and copy what you need from there", b.name)
}

// restoresSetting reports whether a restore applies a setting that the source has. The check adds a note about each
// setting that the operator has to look at.
func (b *bucketImport) restoresSetting(d Difference, doc []byte) (applies bool) {
	switch d.Setting {
	case "replication":
		d.Reason = `not restored, because the targets may be newer; "ozone replicate add" adds a target`
	case "lifecycle":
		d.Reason = "not restored, because these rules could delete the restored objects: " + string(doc)
	case "policy":
		d.Reason, applies = "check that you still want the access that the restore point grants: "+string(doc), true
	default:
		return true
	}
	if b.checking {
		d.Kind, d.Subject = Note, "on "+d.Subject
		b.report(d)
	}
	return applies
}
