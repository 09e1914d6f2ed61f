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

// RenameObject handles PUT ?renameObject. om changes the key in one step, and keeps all else about the object. The
// caller needs the permissions to copy the source, to delete it, and to set its ACL if that grants access to others.
// AWS is no model for this: it only renames in directory buckets, which lack such permissions.
func (s *Service) RenameObject(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	src, err := s.renameSource(r, on)
	if err != nil {
		return err
	}
	o, err := renameOptions(r, on)
	if err != nil {
		return err
	}
	// If the source is overwritten between the authorization and the rename, both are repeated.
	for range copyAttempts {
		from, err := s.allowRename(r, on, src, o.Token)
		if err != nil {
			return err
		}
		o.SourceCondition.IfGeneration = from.Generation // om renames only the version that was authorized
		if err = s.Store.RenameObject(r.Context(), src, r.Key, o); err == nil {
			return request.WriteEmpty(w)
		}
		if from.Generation == storage.NoGeneration && o.Token != "" {
			// The source is missing. allowRename has let that pass, because a request with a client token may repeat a
			// rename that has succeeded. om has not confirmed that, so the caller now needs the permission to learn
			// that the source is missing.
			if err := s.Access.AllowSource(r, on, src, &from, ozerr.KeyNotFound, renameKeepsTags); err != nil {
				return err
			}
		}
		if !errors.Is(err, ozerr.PreconditionFailed) {
			return request.SourceError(src, r, err)
		}
		wasPinned := from.Generation != 0 // in open mode, allowRename looks up no version
		retry := wasPinned && s.overwritten(r, src, &from)
		if !retry {
			return err // a condition of the client has failed
		}
	}
	return s3err.SlowDown // nothing has been changed, and the client may try again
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

// allowRename decides whether the caller may rename src, and returns the version that the decision is about. In open
// mode it returns the zero Object. If src does not exist, the version has NoGeneration.
func (s *Service) allowRename(r *request.Request, on *request.Resource, src client.KeyRef,
	token string) (client.Object, error) {
	if !s.Access.Secure {
		return client.Object{}, nil
	}
	from, err := s.Store.StatObject(r.Context(), src, r.ExpectedOwner(on))
	switch {
	case storage.Absent(err) && token != "":
		// With a client token, the request may repeat a rename that has succeeded, which only om knows. RenameObject
		// decides after om has answered.
		return client.Object{Generation: storage.NoGeneration}, nil
	case storage.Absent(err):
		// Not every caller may learn that the source is missing.
		denied := s.Access.AllowSource(r, on, src, &from, err, renameKeepsTags)
		return client.Object{Generation: storage.NoGeneration}, denied
	case err != nil:
		return from, err
	}
	// A rename reads the source, gives its ACL to the new key, and deletes the source.
	if err := s.Access.AllowSource(r, on, src, &from, nil, renameKeepsTags); err != nil {
		return from, err
	}
	if err := s.Access.AllowKeptACL(r, on, &from); err != nil {
		return from, err
	}
	return from, s.Access.Decide(r, on, access.Need{Action: "s3:DeleteObject", Bucket: from.Bucket, Ref: src,
		Object: &from})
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

// renameCondition reads the conditions for the new key or, with a prefix, for the source.
func renameCondition(r *request.Request, prefix string) (client.Condition, error) {
	c := request.ReadConditions(r.Header, prefix, r.Start)
	sentButEmpty := func(etags []string) bool { return etags != nil && len(etags) == 0 }
	if sentButEmpty(c.IfMatch) || sentButEmpty(c.IfNoneMatch) {
		return c, s3err.InvalidRequest.With("A condition must have an entity tag.")
	}
	return c, nil
}
