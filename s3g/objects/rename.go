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
//
// Permissions depend on the source object, which another client may overwrite after it has been authorized. So om is
// told to rename only the authorized generation of the source. If that generation is gone, the handler starts over.
func (s *Service) RenameObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	src, err := s.renameSource(r, on)
	if err != nil {
		return err
	}
	opts, err := renameOptions(r, on)
	if err != nil {
		return err
	}

	for range copyAttempts {
		authorized, err := s.allowRename(r, on, src, opts.Token)
		if err != nil {
			return err
		}
		opts.SourceCondition.IfGeneration = authorized.Generation
		renameErr := s.Store.RenameObject(r.Context(), src, r.Key, opts)
		if renameErr == nil {
			return request.WriteEmpty(w)
		}
		if err := s.checkRenameRetryable(r, on, src, &authorized, opts.Token, renameErr); err != nil {
			return err
		}
	}
	return s3err.SlowDown // nothing has been changed, and the client may try again
}

// checkRenameRetryable examines the error of a failed rename. It returns nil if the source has changed since it was
// authorized, so that another attempt makes sense. Otherwise it returns the error for the client.
//
// authorized is the source object that allowRename has returned.
func (s *Service) checkRenameRetryable(r *request.Request, on *request.Resource, src client.KeyRef,
	authorized *client.Object, clientToken string, renameErr error) error {
	sourceWasMissing := authorized.Generation == storage.NoGeneration
	if sourceWasMissing && clientToken != "" {
		// In this case allowRename has postponed its check. The error would reveal that the source is missing, and not
		// every caller may learn that.
		if err := s.Access.AllowSource(r, on, src, authorized, ozerr.KeyNotFound, renameKeepsTags); err != nil {
			return err
		}
	}
	if !errors.Is(renameErr, ozerr.PreconditionFailed) {
		return request.SourceError(src, r, renameErr)
	}

	// The failed condition is either the gateway's, on the generation of the source, or one that the client has sent.
	gatewaySetCondition := authorized.Generation != 0 // it sets none in open mode, where nothing is authorized
	if gatewaySetCondition && s.overwritten(r, src, authorized) {
		return nil
	}
	return renameErr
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

// allowRename checks that the caller may rename src, and returns the object that it has authorized. If src does not
// exist, the result has storage.NoGeneration, which matches no object. In open mode nothing is checked, and the result
// is the zero Object.
func (s *Service) allowRename(r *request.Request, on *request.Resource, src client.KeyRef,
	clientToken string) (client.Object, error) {
	if !s.Access.Secure {
		return client.Object{}, nil
	}
	source, lookupErr := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on))
	if lookupErr == nil {
		return source, s.allowRenameOfObject(r, on, src, &source)
	}
	if !storage.Absent(lookupErr) {
		return source, lookupErr
	}

	missing := client.Object{Generation: storage.NoGeneration}
	if clientToken != "" {
		// The client may be retrying a rename that has already succeeded. om would recognize the token and report
		// success, so let the request through. If om refuses it, checkRenameRetryable makes up for the check below.
		return missing, nil
	}
	// Given the error of the lookup, AllowSource checks that the caller may learn that the source is missing.
	return missing, s.Access.AllowSource(r, on, src, &source, lookupErr, renameKeepsTags)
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

// renameSource parses x-amz-rename-source, an escaped key. Some clients send /bucket/key, as for a
// copy, and some bucket/key, which could also be a key.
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
