// Clients change a part of a setting by reading it, editing it and writing all of it. Unlike on AWS, each setting has
// an ETag here, so that such a write can be made to fail if another one has come in between.

package buckets

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/bucketsetting"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
)

// SettingETag returns the quoted ETag of a setting of b. A setting that b lacks has one too.
func SettingETag(b client.Bucket, setting bucketsetting.Setting) string {
	var value any = b.Documents[setting.Query] // the raft index of the last change
	switch setting.Name {
	case bucketsetting.ACL:
		value = b.ACL
	case bucketsetting.PublicAccessBlock:
		value = b.PublicAccessBlock
	case bucketsetting.Ownership:
		value = b.ObjectOwnership
	case bucketsetting.Versioning:
		value = b.Versioning
	case bucketsetting.Encryption:
		value = []any{b.Encryption, b.BlocksCustomerKeys}
	case bucketsetting.ObjectLock:
		value = b.ObjectLock
	}
	text, _ := json.Marshal([]any{b.ID, value}) // these types always encode
	return fmt.Sprintf(`"%.16x"`, sha256.Sum256(text))
}

// WithETag wraps the handler of a setting, so that a read sends the ETag, and a write obeys If-Match.
func (s *Service) WithETag(setting bucketsetting.Setting, next request.Handler) request.Handler {
	return func(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
		if r.Method != http.MethodGet && r.Header["If-Match"] == nil {
			return next(w, r, on)
		}
		// The bucket is read before its document, so the ETag is never newer than the content. For a write, this read
		// is a premise.
		b, err := s.access.BucketOf(r, on)
		if err != nil {
			return err
		}
		etag := SettingETag(b, setting)
		if r.Method == http.MethodGet {
			w.Header()["ETag"] = []string{etag}
			err := next(w, r, on)
			if missing, ok := errors.AsType[*s3err.Error](err); ok && missing.Status == http.StatusNotFound {
				return missing.WithHeader("ETag", etag) // an error response has only the headers of its error
			}
			return err
		}
		matches := func(wanted string) bool { return wanted == "*" || wanted == request.Unquote(etag) }
		if !slices.ContainsFunc(request.Etags(r.Header["If-Match"]), matches) {
			return s3err.PreconditionFailed.WithField("Condition", "If-Match").
				With("Somebody else has changed this setting. Load it again, and repeat your change.")
		}
		return next(w, r, on)
	}
}
