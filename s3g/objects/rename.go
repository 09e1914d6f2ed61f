package objects

import (
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

const (
	renameSourceHeader     = "X-Amz-Rename-Source"
	renameSourceConditions = renameSourceHeader + "-" // prefix
	maxClientToken         = 64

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

	// Start over if another client overwrites the source between the authorization and the rename.
	for range copyAttempts {
		err := s.tryRename(r, on, src, opts)
		if err == nil {
			return request.WriteEmpty(w)
		}
		if !errors.Is(err, errSourceChanged) {
			return err
		}
	}
	return s3err.SlowDown // nothing has been changed, and the client may try again
}

// errSourceChanged means that nothing was renamed, because the source is no longer the object that was authorized.
var errSourceChanged = errors.New("the source of the rename has changed")

// tryRename makes one attempt to authorize and rename the object at src. It returns errSourceChanged if another client
// has written to src in between.
func (s *Service) tryRename(r *request.Request, on *request.Resource, src client.KeyRef,
	opts client.RenameOptions) error {
	if !s.Access.Secure { // there is nothing to authorize
		return s.renameInStore(r, src, opts)
	}

	// The permissions depend on the object, so om is told to rename only the generation that has been authorized.
	source, lookupErr := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on))
	switch {
	case lookupErr == nil:
		if err := s.allowRenameOfObject(r, on, src, &source); err != nil {
			return err
		}
		opts.SourceCondition.IfGeneration = source.Generation
		return s.renameInStore(r, src, opts)
	case !storage.Absent(lookupErr):
		return lookupErr
	}

	// The source is missing. If the request has an idempotency token, an earlier attempt may have renamed it.
	if opts.Token != "" {
		return s.confirmEarlierRename(r, on, src, opts)
	}
	// Otherwise the rename must fail. Given lookupErr, AllowSource checks only whether the caller may learn that the
	// source is missing.
	if err := s.Access.AllowSource(r, on, src, &source, lookupErr, renameKeepsTags); err != nil {
		return err
	}
	// Leave the choice of the error to om, as in open mode. If an object has appeared meanwhile, it has not been
	// authorized: NoGeneration matches no object, so the result is then errSourceChanged.
	opts.SourceCondition.IfGeneration = storage.NoGeneration
	return s.renameInStore(r, src, opts)
}

// confirmEarlierRename handles a rename whose source is missing, but which has an idempotency token. The client may be
// retrying a rename that has already succeeded. If so, om recognizes the token and reports success again.
func (s *Service) confirmEarlierRename(r *request.Request, on *request.Resource, src client.KeyRef,
	opts client.RenameOptions) error {
	// Nothing has been authorized, so om must not rename an object that appears now. NoGeneration matches no object.
	opts.SourceCondition.IfGeneration = storage.NoGeneration
	renameErr := s.Store.RenameObject(r.Context(), src, r.Key, opts)
	if renameErr == nil {
		return nil
	}

	// om's error would reveal that the source is missing, which not every caller may learn. AllowSource decides that
	// from the outcome of a lookup, so pass it the outcome for a missing key: no object, and KeyNotFound.
	missing := &client.Object{Generation: storage.NoGeneration}
	if err := s.Access.AllowSource(r, on, src, missing, ozerr.KeyNotFound, renameKeepsTags); err != nil {
		return err
	}
	return s.translateRenameError(r, src, opts, renameErr)
}

// renameInStore asks om to rename the object at src to the key that r addresses.
func (s *Service) renameInStore(r *request.Request, src client.KeyRef, opts client.RenameOptions) error {
	if err := s.Store.RenameObject(r.Context(), src, r.Key, opts); err != nil {
		return s.translateRenameError(r, src, opts, err)
	}
	return nil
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
	o.SourceCondition, err = renameCondition(r, renameSourceConditions)
	return o, err
}

// translateRenameError turns om's error for a rename into the error for the client, or into errSourceChanged if the
// gateway should try again.
func (s *Service) translateRenameError(r *request.Request, src client.KeyRef, opts client.RenameOptions,
	renameErr error) error {
	if !errors.Is(renameErr, ozerr.PreconditionFailed) {
		return request.SourceError(src, r, renameErr) // makes a "not found" name the source instead of the destination
	}

	// om does not say which condition has failed: one of the client's, such as If-Match, or the gateway's own, that the
	// source is still the generation that was authorized. Look at the source again to find out.
	authorized := opts.SourceCondition.IfGeneration // 0 if the gateway has set no condition
	if authorized != 0 && s.overwritten(r, src, authorized) {
		return errSourceChanged
	}
	return renameErr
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
	validKey := key != "" && request.ValidText(key)
	if err != nil || !validKey {
		return src, s3err.Argument("x-amz-rename-source", request.Text(raw),
			"The rename source must be the escaped key of an object in the bucket.")
	}
	rest, startsWithBucket := strings.CutPrefix(strings.TrimPrefix(key, "/"), r.Bucket+"/")
	src.Key = key
	if startsWithBucket && rest != "" {
		// The bucket's name is taken off only if no object has the whole text as its key.
		if _, err := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on)); storage.Absent(err) {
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
	condition := request.ReadConditions(r.Header, headerPrefix, r.Start)
	sentButEmpty := func(etags []string) bool { return etags != nil && len(etags) == 0 }
	if sentButEmpty(condition.IfMatch) || sentButEmpty(condition.IfNoneMatch) {
		return condition, s3err.InvalidRequest.With("A condition must have an entity tag.")
	}
	return condition, nil
}
