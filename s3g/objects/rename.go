package objects

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

const (
	renameSourceHeader = "X-Amz-Rename-Source"
	maxClientToken     = 64

	renameKeepsTags = true // for AllowSource
)

// RenameObject handles PUT ?renameObject. om changes the key atomically, and keeps everything else about the object.
func (s *Service) RenameObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	src, err := s.renameSource(r, on)
	if err != nil {
		return err
	}
	opts, err := renameOptions(r, on)
	if err != nil {
		return err
	}

	missing := false
	if s.Access.Secure {
		source, lookupErr := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on))
		switch {
		case lookupErr == nil:
			client.DependOn(r.Context(), src, &source, client.OnAccess|client.OnTags)
			if err := s.allowRenameOfObject(r, on, src, &source); err != nil {
				return err
			}
		case storage.Absent(lookupErr):
			client.DependOn(r.Context(), src, nil, client.OnExistence)
			missing = true
		default:
			return lookupErr
		}
	}

	// om is asked even if the source is missing. By the token, it recognizes the retry of a successful rename.
	err = s.Store.RenameObject(r.Context(), src, r.Key, opts)
	if err == nil {
		return request.WriteEmpty(w)
	}
	if missing && !errors.Is(err, ozerr.PremiseFailed) {
		// Not every caller may learn that the source is missing.
		if denied := s.Access.AllowSource(r, on, src, nil, ozerr.KeyNotFound, renameKeepsTags); denied != nil {
			return denied
		}
	}
	return request.SourceError(src, r, err)
}

// renameOptions reads the conditions and the client token.
func renameOptions(r *request.Request, on *request.Resource) (o client.RenameOptions, err error) {
	o = client.RenameOptions{
		Replace: true, ExpectedOwner: r.ExpectedOwner(on), Token: r.Header.Get("X-Amz-Client-Token"),
	}
	if len(o.Token) > maxClientToken ||
		strings.ContainsFunc(o.Token, func(c rune) bool { return c <= ' ' || c > '~' }) {
		return o, s3err.Argument("x-amz-client-token", request.Text(o.Token),
			"The client token must have at most 64 visible ASCII characters.")
	}
	// The headers without a prefix, such as If-Match, are about the destination.
	if o.Condition, err = renameCondition(r, ""); err != nil {
		return o, err
	}
	o.SourceCondition, err = renameCondition(r, request.RenameSourceConditions)
	return o, err
}

// allowRenameOfObject checks that the caller may rename source, the existing object at src. A rename counts as copying
// the object with its tags, giving its ACL to the new key, and deleting the old key.
//
// These rules are our own: AWS renames only in directory buckets, which have no such permissions.
func (s *Service) allowRenameOfObject(r *request.Request, on *request.Resource, src client.KeyRef,
	source *client.Object) error {
	if err := s.Access.AllowSource(r, on, src, source, nil, renameKeepsTags); err != nil {
		return err
	}
	if err := s.Access.AllowKeptACL(r, on, source); err != nil {
		return err
	}
	deletion := access.Need{Action: "s3:DeleteObject", Bucket: source.Bucket, Ref: src, Object: source}
	return s.Access.Decide(r, on, deletion)
}

// renameSource returns the object that the header x-amz-rename-source names. The header should hold just an escaped
// key, but some clients put the bucket in front. So in the bucket "photos", "photos/a.jpg" means the key "photos/a.jpg"
// if that object exists, and otherwise "a.jpg".
func (s *Service) renameSource(r *request.Request, on *request.Resource) (client.KeyRef, error) {
	raw := r.Header.Get(renameSourceHeader)
	src := r.CurrentRef()
	key, err := url.PathUnescape(raw)
	validKey := key != "" && objectkey.Valid(key)
	if err != nil || !validKey {
		return src, s3err.Argument("x-amz-rename-source", request.Text(raw),
			"The rename source must be the escaped key of an object in the bucket.")
	}
	rest, startsWithBucket := strings.CutPrefix(strings.TrimPrefix(key, "/"), r.Bucket+"/")
	src.Key = key
	if startsWithBucket && rest != "" {
		// The bucket's name is taken off only if no object has the whole text as its key.
		if _, err := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on)); storage.Absent(err) {
			client.DependOn(r.Context(), src, nil, client.OnExistence)
			src.Key = rest
		} else if err != nil {
			return src, err
		}
	}
	// With a slash at the end, the client could mean all keys with the prefix.
	if strings.HasSuffix(src.Key, "/") || strings.HasSuffix(r.Key, "/") {
		return src, s3err.InvalidRequest.With("Objects whose key ends with a slash cannot be renamed.")
	}
	return src, request.CheckKey(src.Key)
}

// renameCondition parses one of the two sets of conditional headers of a rename. With an empty headerPrefix it reads
// If-Match and the like, which apply to the destination. With "X-Amz-Rename-Source-" it reads
// X-Amz-Rename-Source-If-Match and the like, which apply to the source.
func renameCondition(r *request.Request, headerPrefix string) (client.Condition, error) {
	condition := request.Conditions(r.Header, headerPrefix)
	sentButEmpty := func(etags []string) bool { return etags != nil && len(etags) == 0 }
	if sentButEmpty(condition.IfMatch) || sentButEmpty(condition.IfNoneMatch) {
		return condition, s3err.InvalidRequest.With("A condition must have an entity tag.")
	}
	return condition, nil
}
