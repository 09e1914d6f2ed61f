package mc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
)

func (s *session) getAnonymous(ctx context.Context, typed target) error {
	t, isObject, err := typed.publicPath(ctx)
	if err != nil {
		return err
	}
	public, err := s.publicAccess(ctx, t, isObject)
	if err == nil && t.key != typed.key && !public.Any() { // the name may be public although its folder is not
		t = typed
		public, err = s.publicAccess(ctx, t, true /* isObject */)
	}
	if err != nil {
		return err
	}
	word := accessWord(public.PublicAccess)
	fields := document{"bucket": t.String(), "permission": word, "objectACLsNotCovered": public.ObjectACLs}
	return s.print(fields, "Access permission for `%s` is `%s`\n%s", t, word, remarks(t, public))
}

// listAnonymous prints a line for t and for each folder below it in which something is public.
func (s *session) listAnonymous(ctx context.Context, t target) error {
	t, isObject, err := t.publicPath(ctx)
	if err != nil {
		return err
	}
	public, err := s.publicAccess(ctx, t, isObject)
	if err != nil {
		return err
	}
	top := accessApartFromSubfolders(ctx, t, public) // the subfolders get their own lines
	folders := append([]authz.PublicAccess{top}, public.Folders...)

	// accessWord returns the terms of "anonymous set". This listing uses different terms for the same access.
	terms := map[string]string{"download": "readonly", "upload": "writeonly", "public": "readwrite", "custom": "custom"}
	for _, folder := range folders {
		if isPrivate := !folder.Any(); isPrivate {
			continue
		}
		resource := t.bucket + "/" + folder.Prefix
		if !isObject || folder.Prefix != t.key {
			resource += "*"
		}
		term := terms[accessWord(folder)]
		if err := s.print(document{"bucket": resource, "permission": term}, "%s => %s\n", resource, term); err != nil {
			return err
		}
	}
	return nil
}

// accessApartFromSubfolders returns what anonymous users may do at t, not counting its public subfolders.
//
// Take a private bucket with the public folder docs/. The store reports no rights for the bucket as a whole, but sets
// the flag More, which means "something else in here is public". We clear that flag if subfolders are its only cause.
func accessApartFromSubfolders(ctx context.Context, t target, public api.PublicAccess) authz.PublicAccess {
	access := public.PublicAccess
	mayBeDueToSubfolders := access.More && len(public.Folders) > 0
	if mayBeDueToSubfolders && hasOnlyFolderGrants(ctx, t, public) {
		access.More = false
	}
	return access
}

// hasOnlyFolderGrants reports whether public, the anonymous access to the path t and its subfolders, comes entirely
// from folder grants. A folder grant is a part of the bucket policy that lets anyone list, read or write a whole
// folder. Any other grant is called custom. After an error, the answer is false.
func hasOnlyFolderGrants(ctx context.Context, t target, public api.PublicAccess) bool {
	if public.ByACL || public.ByObjectACL {
		return false
	}
	content, err := t.GetBucketPolicy(ctx, t.bucket)
	if err != nil {
		return false
	}

	// Check the deepest folders first, and remove each checked grant from a local copy of the policy. Otherwise the
	// folder grant for a/b/ would look like a custom grant for a/, because it covers only some keys there.
	remainingPolicy := []byte(content)
	noRights := authz.Rights{}
	childrenBeforeParents := slices.Backward(public.Folders) // the folders are sorted by name
	for _, folder := range childrenBeforeParents {
		if mayHaveCustomGrant(remainingPolicy, t.bucket, folder.Prefix) {
			return false
		}
		remainingPolicy, err = authz.SetPublicRights(remainingPolicy, t.bucket, folder.Prefix, noRights)
		if err != nil {
			return false
		}
	}
	return !mayHaveCustomGrant(remainingPolicy, t.bucket, public.Prefix) // finally, t itself
}

// mayHaveCustomGrant reports whether a bucket policy may give anonymous callers custom access below prefix.
//
// A standard grant lets them list, read or write everything below the prefix. Any other grant is custom: it covers only
// some keys, has a condition, or allows other actions.
func mayHaveCustomGrant(policy []byte, bucket, prefix string) bool {
	if len(policy) == 0 {
		return false
	}
	const anyBucket = "" // do not validate the resources that the policy names
	parsed, err := authz.Parse(policy, anyBucket)
	if err != nil {
		return true // we cannot tell what the policy allows
	}
	access := authz.Bucket{Name: bucket, Policy: parsed}.PublicAccess(prefix, nil /* budget */)
	return hasCustomGrant(access)
}

// hasCustomGrant reports whether anonymous users may do more than the standard rights express. The standard rights are
// to list, to read and to write everything below a prefix.
func hasCustomGrant(access authz.PublicAccess) bool { return access.More }

// accessWord returns the word of "anonymous set" that means exactly this access, or "custom".
func accessWord(public authz.PublicAccess) string {
	for _, word := range []string{"private", "download", "upload", "public"} {
		if authz.AnonymousAccess[word] == public.Rights && !hasCustomGrant(public) {
			return word
		}
	}
	return "custom"
}

// needsDescription reports whether "mc anonymous get" should add a sentence "Anyone can ..." to its one-word summary
// of a path's access. The summary is "private", "download", "upload", "public" or "custom".
func needsDescription(public api.PublicAccess) bool {
	switch {
	case public.Write:
		return true // no summary reveals that writing includes overwriting and deleting
	case accessWord(public.PublicAccess) != "custom":
		return false // the summary says it all
	case public.Read, public.List, public.ListUploads:
		return true // "custom" does not reveal these rights
	case len(public.Folders) > 0, public.ByObjectACL:
		return false // public subfolders and ACLs get sentences of their own, which explain "custom"
	}
	return true // nothing else would explain "custom"
}

// remarks returns the lines that follow a word such as "download" or "custom", with the details that it leaves out.
func remarks(t target, public api.PublicAccess) string {
	var lines strings.Builder
	custom := accessWord(public.PublicAccess) == "custom"
	if needsDescription(public) {
		fmt.Fprintf(&lines, "Anyone can %s.\n", describeAccess(public.PublicAccess))
	}
	if custom {
		for _, folder := range public.Folders {
			path := t.alias + "/" + t.bucket + "/" + folder.Prefix
			if !strings.HasSuffix(path, "/") {
				path += "*" // all names that begin so
			}
			fmt.Fprintf(&lines, "In `%s`, anyone can %s.\n", path, describeAccess(folder))
		}
	}
	if public.ByObjectACL {
		fmt.Fprintf(&lines, "The ACL of the object `%s` gives access to anyone.\n", t)
	}
	if public.OpenMode {
		lines.WriteString("This has no effect while the store is in open mode, in which anyone can do everything.\n")
	} else if public.ObjectACLs {
		lines.WriteString("This does not cover the ACLs of the objects below this path, which can allow more.\n")
	}
	return lines.String()
}

// describeAccess completes the sentence "Anyone can ...", for a path at which something is public.
func describeAccess(public authz.PublicAccess) string {
	// The three standard rights, which "anonymous set" grants.
	var verbs []string
	if public.List {
		verbs = append(verbs, "list")
	}
	if public.Read {
		verbs = append(verbs, "download")
	}
	if public.Write {
		verbs = append(verbs, "upload", "overwrite")
	}
	hasStandardRight := len(verbs) > 0

	// Two further rights that we can name.
	if public.Delete {
		verbs = append(verbs, "delete")
	}
	if public.ListUploads && !public.List { // "list" already says that names are visible
		verbs = append(verbs, "see the names of unfinished uploads")
	}
	if len(verbs) == 0 {
		return "make certain requests"
	}

	// hasCustomGrant says that something beyond the standard rights is public, but not what.
	// Without a standard right, the verbs above already describe such a grant, so we claim nothing further.
	if hasCustomGrant(public) && hasStandardRight {
		verbs = append(verbs, "make certain other requests")
	}
	return english.WordSeries(verbs, "and")
}
