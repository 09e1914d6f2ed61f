// Only a request without a signature shows what is public at the source. A policy of AWS does not open objects with
// SSE-KMS, for example, nor those of other accounts.

package s3import

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// publicReads returns the reads of an object that the policy of bucket allows strangers: that of the key, which has no
// id, and those of the versions. bucket may be nil. With underConditions, an Allow counts whatever it demands, such as
// a tag or a Referer.
func publicReads(bucket *authz.Bucket, o object, underConditions bool) (reads []version) {
	if bucket == nil {
		return nil
	}
	allows := func(action string) bool {
		if underConditions {
			return bucket.MayBePublic(action, o.key, &authz.Object{}, new(authz.Budget))
		}
		keys := knownKeys{"aws:securetransport": "true"}
		q := authz.Question{Action: action, Bucket: *bucket, Key: o.key, Object: &authz.Object{}, ConditionKeys: keys}
		return q.Decide().Allowed
	}
	if isDeleted := o.versions[len(o.versions)-1].Marker; !isDeleted && allows("s3:GetObject") {
		reads = append(reads, version{Bucket: bucket.Name, Key: o.key})
	}
	if allows("s3:GetObjectVersion") {
		for _, v := range o.versions {
			if !v.Marker {
				reads = append(reads, version{Bucket: bucket.Name, Key: o.key, ID: cmp.Or(v.ID, "null")})
			}
		}
	}
	return reads
}

// plainly is the argument of publicReads for a policy that the source has too. Its conditions are the same there, and a
// request that does not meet them would prove nothing.
const plainly = false

// errPrivate says that the source refuses a stranger.
const errPrivate = s3client.Refusal("no stranger can read it at the source")

// readAsStranger sends a HEAD without a signature to the source. It returns errPrivate if the source refuses it.
func (b *bucketImport) readAsStranger(ctx context.Context, v version) error {
	return b.Retry(ctx, func() error {
		address, err := b.from.Core.Presign(ctx, http.MethodHead, v.Bucket, v.Key, time.Minute, nil)
		if err != nil {
			return err
		}
		address.RawQuery = v.Request(http.MethodHead, "").Query.Encode()
		r, err := http.NewRequestWithContext(ctx, http.MethodHead, address.String(), nil)
		if err != nil {
			return err
		}
		resp, err := b.from.HTTP.Transport.RoundTrip(r) // the client would follow a redirect to a page for signing in
		if err != nil {
			return err
		}
		if resp.StatusCode == http.StatusOK {
			return resp.Body.Close()
		}
		if err := s3client.ResponseError(resp); s3client.IsTemporary(err) {
			return err
		}
		return errPrivate
	})
}

// strangerReadsSomething reports whether the policy of bucket lets a stranger read an object at the source. It tries a
// few objects at the beginning of each folder that the policy makes public.
func (b *bucketImport) strangerReadsSomething(ctx context.Context, bucket *authz.Bucket) (bool, error) {
	const maxListed, maxTried = 10_000, 10 // for each folder
	for _, folder := range append(bucket.PublicFolders("", new(authz.Budget)), authz.PublicAccess{}) {
		prefix, _, _ := strings.Cut(strings.ReplaceAll(folder.Prefix, "?", "*"), "*")
		listed, tried := 0, 0
		for o, err := range b.from.objects(ctx, b.name, prefix, !withVersions) {
			if err != nil {
				return false, err
			}
			listed++
			if listed > maxListed || tried == maxTried {
				break
			}
			reads := publicReads(bucket, o, plainly)
			if reads == nil {
				continue
			}
			tried++
			if err := b.readAsStranger(ctx, reads[0]); errors.Is(err, errPrivate) {
				continue
			} else if err != nil {
				return false, err
			}
			// An object that its ACL opens says nothing about the policy.
			acl, err := b.from.acl(ctx, o.versions[0])
			if err != nil && s3client.Status(err) != http.StatusForbidden {
				return false, err
			}
			if !acl.isPublic() {
				return true, nil
			}
		}
	}
	return false, nil
}

// findPrivateCopy returns the key of an object at the destination that no stranger can read at the source, and that a
// change of the bucket would make public. It returns "" if there is none. before is nil if the bucket was private.
func (b *bucketImport) findPrivateCopy(ctx context.Context, after, before *authz.Bucket) (string, error) {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(b.Threads)
	var listErr error
	for o, err := range b.to.objects(ctx, b.name, "", withVersions) {
		if err != nil {
			listErr = err
			break
		}
		werePublic := publicReads(before, o, plainly)
		for _, read := range publicReads(after, o, plainly) {
			if slices.ContainsFunc(werePublic, func(v version) bool { return v.ID == read.ID }) {
				continue
			}
			g.Go(func() error {
				if read.HasID() { // the original may have another
					originals, err := b.from.find(ctx, b.name, o.key, b.sourceVersioned)
					if err != nil {
						return err
					}
					for _, original := range originals {
						if destinationID(original.ID) == read.ID {
							read.ID = original.ID
						}
					}
				}
				if err := b.readAsStranger(ctx, read); !errors.Is(err, errPrivate) {
					return err
				}
				return privateKey(o.key)
			})
		}
	}
	err := cmp.Or(g.Wait(), listErr)
	if key, isFound := errors.AsType[privateKey](err); isFound {
		return string(key), nil
	}
	return "", err
}

// privateKey ends the search of findPrivateCopy.
type privateKey string

func (k privateKey) Error() string { return string(k) }

// checkStaysPrivate refuses to copy a version that only the destination would show to strangers.
func (o *objectImport) checkStaysPrivate(ctx context.Context, original version) error {
	newest := o.atSource[len(o.atSource)-1]
	alone := object{key: o.key, versions: []version{original}}
	for _, read := range publicReads(o.public, alone, !o.hasPolicyOfSource) {
		if isOfKey := read.ID == ""; isOfKey && original.ID != newest.ID {
			_, wasHere := indexByID(o.atDestination)[destinationID(newest.ID)]
			if !wasHere && !slices.ContainsFunc(o.copies, func(v version) bool { return v.ID == newest.ID }) {
				return s3client.Refusal("without the newest version, it would be the current one, and public")
			}
			continue
		}
		if o.sourceIsMinIO && o.hasPolicyOfSource { // MinIO's policies mean what they say
			continue
		}
		if err := o.readAsStranger(ctx, read); errors.Is(err, errPrivate) {
			return fmt.Errorf("%w, but the bucket policy here would make it public. Narrow or remove that policy, or "+
				"publish the object with the line %q in the file of --accept", err, o.restriction().name())
		} else if err != nil {
			return err
		}
	}
	return nil
}
