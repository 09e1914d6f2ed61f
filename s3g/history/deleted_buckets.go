package history

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// deletedBucket is a bucket in the response to ListDeletedBuckets.
type deletedBucket struct {
	ID         uint64 `json:",string"`
	Name       string
	Deleted    time.Time
	DeletedBy  string
	Bytes      uint64
	Full       string // the point in time before it was emptied
	MayRestore bool   // the caller has the permissions to bring the bucket back
}

// ListDeletedBuckets handles GET ?ozone-deleted. It is like ListBuckets for deleted buckets, but leaves out those whose
// history the caller may not list and undo.
func (s *Service) ListDeletedBuckets(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	all, err := s.Store.ListDeletedBuckets(r.Context(), client.BucketRef{}, s.Access.OwnBuckets(r))
	if err != nil {
		return err
	}

	// The permission checks below only shape the list. Unrecorded keeps them out of the audit log, where a failed check
	// would look like a denied request.
	visible := []deletedBucket{}
	for _, bucket := range all {
		if s.allowHistoryOfDeleted(r.Unrecorded(), on, bucket) != nil {
			continue
		}
		visible = append(visible, deletedBucket{
			ID:         bucket.ID,
			Name:       bucket.Name,
			Deleted:    bucket.History.Deleted,
			DeletedBy:  bucket.History.DeletedBy,
			Bytes:      bucket.History.Bytes,
			Full:       bucket.History.BeforeEmptying.String(), // the point in time before the bucket was emptied
			MayRestore: s.mayRestore(r.Unrecorded(), on, bucket),
		})
	}
	return request.WriteJSON(w, visible)
}

// mayRestore reports whether the caller may undelete b or, if its name is in use again, undo changes in that bucket.
func (s *Service) mayRestore(r *request.Request, on *request.Resource, b client.Bucket) bool {
	if present, err := s.Store.GetBucket(r.Context(), client.S3Bucket(b.Name), ""); err == nil {
		return s.Access.Decide(r, on, access.Need{Action: authz.Undo, Bucket: present}) == nil
	}
	create := access.Need{Action: "s3:CreateBucket", Bucket: client.Bucket{Name: b.Name}}
	return s.Access.Decide(r, on, create) == nil && s.allowUndelete(r, on, b) == nil
}

// findDeleted returns the deleted bucket that has the name in r and the decimal id. Several deleted buckets can have
// the same name.
func (s *Service) findDeleted(r *request.Request, id string) (client.Bucket, error) {
	all, err := s.Store.ListDeletedBuckets(r.Context(), r.BucketRef(), s.Access.OwnBuckets(r))
	i := slices.IndexFunc(all, func(b client.Bucket) bool { return strconv.FormatUint(b.ID, 10) == id })
	switch {
	case i >= 0:
		return all[i], nil
	case err != nil: // a failed listing is empty, so it never matches above
		return client.Bucket{}, err
	}
	return client.Bucket{}, s3err.NoSuchBucket.WithField("BucketName", r.Bucket)
}

// UndeleteBucket handles POST ?ozone-undelete=ID. The bucket comes back empty. The response's field "Full" is the point
// in time before the bucket was emptied. The client passes it to UndoChanges to bring the objects back.
func (s *Service) UndeleteBucket(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	deleted, err := s.findDeleted(r, r.Query.Get("ozone-undelete"))
	if err != nil {
		return err
	}
	if err := s.allowUndelete(r, on, deleted); err != nil {
		return err
	}
	const sameName = "" // policies depend on the name
	b, err := s.Store.UndeleteBucket(r.Context(), deleted.ID, sameName)
	if err != nil {
		return err
	}
	return request.WriteJSON(w, map[string]string{"Full": b.History.BeforeEmptying.String()})
}

// allowHistoryOfDeleted checks that the caller may use the history of a deleted bucket. That takes two permissions: to
// undo changes, and to list the bucket's final state.
func (s *Service) allowHistoryOfDeleted(r *request.Request, on *request.Resource, deleted client.Bucket) error {
	// The policy of a deleted bucket is not in force, so the checks must not see the bucket's settings.
	withoutSettings := client.Bucket{Name: deleted.Name, Owner: deleted.Owner, Created: deleted.Created}
	if err := s.Access.Decide(r, on, access.Need{Action: authz.Undo, Bucket: withoutSettings}); err != nil {
		return err
	}

	deletedAt := client.PointInTime{Time: deleted.History.Deleted}
	finalState := client.KeyRef{BucketRef: client.S3Bucket(deleted.Name), At: deletedAt}
	return s.Access.Decide(r, on, access.Need{Action: "s3:ListBucket", Bucket: withoutSettings, Ref: finalState})
}

// allowUndelete checks that the caller may bring back the deleted bucket b. The bucket returns with its settings, so
// the caller needs the permission to put each of them, as well as access to the bucket's history.
func (s *Service) allowUndelete(r *request.Request, on *request.Resource, b client.Bucket) error {
	isOwnerOrRoot := b.Owner == r.CallerName() || r.IsRoot()
	if s.Access.Secure && !isOwnerOrRoot {
		return r.Deny("the deleted bucket belongs to another user")
	}
	bare := client.Bucket{Name: b.Name, Owner: b.Owner} // its policy is not in force yet
	for _, setting := range bucketsetting.All() {
		action := setting.Action(http.MethodPut)
		if action == "" || !s.hasSetting(b, setting) {
			continue
		}
		if err := s.Access.Decide(r, on, access.Need{Action: action, Bucket: bare}); err != nil {
			return err
		}
	}
	return s.allowHistoryOfDeleted(r, on, b)
}

// hasSetting reports whether the bucket b differs from a new bucket in the given setting. If so, a caller who undeletes
// b needs the permission to change that setting.
func (s *Service) hasSetting(b client.Bucket, setting bucketsetting.Setting) bool {
	switch setting.Name {
	case bucketsetting.ACL:
		return access.GrantsOthers(b.ACL, b.Owner)
	case bucketsetting.Versioning:
		return b.Versioning != ""
	case bucketsetting.ObjectLock:
		return b.ObjectLock != nil
	case bucketsetting.PublicAccessBlock:
		block := b.PublicAccessBlock
		return block != nil && *block != client.PublicAccessBlock{IgnorePublicACLs: true}
	case bucketsetting.Encryption:
		return b.Encryption != nil
	case bucketsetting.Ownership:
		return cmp.Or(b.ObjectOwnership, authz.ObjectWriter) != cmp.Or(s.DefaultOwnership, authz.ObjectWriter)
	case bucketsetting.Rules:
		return b.Documents[client.DocumentReplication] != 0
	}
	if setting.Document { // stored under its name, like the bucket policy
		_, present := b.Documents[setting.Name]
		return present
	}
	// This function does not know the setting. Assume that b has it, so that no permission check is skipped.
	return true
}
