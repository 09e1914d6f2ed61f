package mc

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/console/api"
)

func (s *session) newAnonymousCommand() *cobra.Command {
	set := command("set private|download|upload|public ALIAS/BUCKET[/PATH]...", "Set what anonymous users may do",
		func(ctx context.Context, args []string) error { return s.setAnonymous(ctx, args[0], args[1:]) })
	set.Long = `Set what anyone may do without an access key, in a bucket, a folder or one object.

  private    nothing, also in the folders below; "none" means the same
  download   list and download
  upload     upload, overwrite and delete
  public     all of these

A folder also has the access of the folders above it. A path such as 'logs-*' means all names that begin so.
A bucket that is made private also ignores public ACLs from then on.`
	get := s.bucketCommand("get ALIAS/BUCKET[/PATH]", "Show what anonymous users may do", s.getAnonymous)
	list := s.bucketCommand("list ALIAS/BUCKET[/PATH]", "List what anonymous users may do in each folder",
		s.listAnonymous)
	setJSON := command("set-json FILE ALIAS/BUCKET...", "Set the bucket policy",
		func(ctx context.Context, args []string) error {
			content, err := readPolicy(args[0], maxBucketSetting)
			if err != nil {
				return err
			}
			return s.eachBucket(ctx, args[1:], withoutKey(func(ctx context.Context, t target) error {
				return t.SetBucketPolicy(ctx, t.bucket, string(content))
			}))
		})
	getJSON := s.bucketCommand("get-json ALIAS/BUCKET", "Print the bucket policy",
		func(ctx context.Context, t target) error {
			content, err := t.GetBucketPolicy(ctx, t.bucket)
			fmt.Fprintln(s.out, content)
			return err
		})
	cmd := group("anonymous", "Manage the access of anonymous users", set, get, list, setJSON, getJSON)
	cmd.Aliases = []string{"policy"}
	run := cmd.RunE
	// The oldest clients leave out "set": policy download ALIAS/BUCKET.
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) < 2 {
			return run(cmd, args)
		}
		if _, known := authz.AnonymousAccess[args[0]]; known {
			return s.setAnonymous(cmd.Context(), args[0], args[1:])
		}
		return run(cmd, args)
	}
	return cmd
}

// setAnonymous changes the bucket policy so that anyone has the access that word names, such as "download", at each
// path. Then it checks that the change has that effect.
func (s *session) setAnonymous(ctx context.Context, word string, paths []string) error {
	access, ok := authz.AnonymousAccess[word]
	if !ok {
		return fmt.Errorf("%q is none of private, download, upload and public", word)
	}
	return s.eachBucket(ctx, paths, func(ctx context.Context, t target) error {
		t, isObject, err := t.publicPath(ctx)
		if err != nil {
			return err
		}
		setRights := authz.SetPublicRights
		if isObject {
			setRights = authz.SetPublicRightsToObject
		}
		wider := strings.TrimSuffix(t.key, "/") + "*"
		replacesWider := false
		err = editSetting(ctx, func(ctx context.Context) error {
			old, err := t.GetBucketPolicy(ctx, t.bucket)
			if err != nil {
				return err
			}
			content, err := setRights([]byte(old), t.bucket, t.key, access)
			if err != nil {
				return err
			}
			resource := ":" + t.bucket + "/" + wider + `"`
			replacesWider = strings.Contains(old, resource) && !strings.Contains(string(content), resource)
			return t.SetBucketPolicy(ctx, t.bucket, string(content)) // "" deletes the policy
		})
		if err != nil {
			return err
		}
		var notes string
		if replacesWider && t.key != "" {
			notes = fmt.Sprintf("This replaces the wider grant for %s\n", wider)
		}
		return s.confirmAnonymous(ctx, t, isObject, word, notes)
	})
}

// publicPath returns what a path means to the commands of "anonymous". A name without a slash or a star at its end is a
// folder, and gets its slash, unless there is only an object with that name.
func (t target) publicPath(ctx context.Context) (_ target, isObject bool, err error) {
	if t.lacksSlash() && !strings.HasSuffix(t.key, "*") {
		if isObject, err = t.isOnlyObject(ctx); !isObject {
			t.key += "/"
		}
	}
	return t, isObject, err
}

// lacksRights reports whether any of the wanted rights is not granted.
func lacksRights(granted, wanted authz.Rights) bool {
	switch {
	case wanted.Read && !granted.Read:
		return true
	case wanted.List && !granted.List:
		return true
	}
	return wanted.Write && !granted.Write
}

// confirmAnonymous checks and prints the outcome of "anonymous set", followed by notes. word is the requested access,
// such as "download".
//
// That command edits only part of the bucket policy. ACLs and other statements can still grant or deny more, so we ask
// the store what is really public, and fail if the user has not got the requested access.
func (s *session) confirmAnonymous(ctx context.Context, t target, isObject bool, word, notes string) error {
	wanted := authz.AnonymousAccess[word]
	wantsPrivate := wanted == authz.Rights{}
	actual, err := s.publicAccess(ctx, t, isObject)
	closesBucket := wantsPrivate && strings.TrimRight(t.key, "*") == ""
	if err == nil && closesBucket && actual.ObjectACLs {
		if err := s.ignorePublicACLs(ctx, t); err != nil {
			return fmt.Errorf("the policy is set, but ACLs can still make objects public, because the bucket could "+
				"not be made to ignore them: %w", err)
		}
		actual, err = s.publicAccess(ctx, t, isObject)
	}
	if err != nil {
		return fmt.Errorf("the policy is set, but its effect is unknown: %w", err)
	}

	if isTooOpen(actual.PublicAccess, wanted) {
		return stillPublicError(t, actual)
	}
	if wantsPrivate && actual.ObjectACLs && !actual.OpenMode {
		// Other folders may rely on their ACLs, so this is not for a command about one folder to decide.
		return fmt.Errorf("the policy is set, but ACLs can still make objects public there. To ignore them in the "+
			"whole bucket, run \"aws s3api put-public-access-block --bucket %[2]s --public-access-block-configuration "+
			"IgnorePublicAcls=true\", with any other switches that it has. Or make all of %[1]s/%[2]s private, and "+
			"open its other folders again", t.alias, t.bucket)
	}
	if lacksRights(actual.Rights, wanted) {
		return fmt.Errorf("the policy is saved, but the access is `%s`, not `%s`: turn off RestrictPublicBuckets in "+
			"the bucket's public access block, or remove the Deny that get-json shows; \"set private\" withdraws "+
			"the saved rights", accessWord(actual.PublicAccess), word)
	}

	if actual.Rights != wanted { // there are further rights, but isTooOpen tolerates them
		notes += fmt.Sprintf("Together with the other rules of the bucket, the access is `%s`.\n",
			accessWord(actual.PublicAccess))
	}
	notes += remarks(t, actual)
	if !wantsPrivate && strings.HasSuffix(t.key, "/") { // a script may have meant an object that it uploads later
		notes += fmt.Sprintf("This applies to the folder %s\n", t.key)
	}
	return s.printf("Access permission for `%s` is set to `%s`\n%s", t, word, notes)
}

// isTooOpen reports whether anonymous users can do so much more than the user wanted that "anonymous set" should fail.
func isTooOpen(actual authz.PublicAccess, wanted authz.Rights) bool {
	if wantsPrivate := wanted == (authz.Rights{}); wantsPrivate {
		return actual.Any()
	}
	// Extra rights to read are tolerated. It is common to make a whole bucket readable, and then to set one of its
	// folders to "upload". That folder stays readable.
	return actual.Write && !wanted.Write
}

// stillPublicError tells the user what keeps t public after "anonymous set", and how to close it.
func stillPublicError(t target, public api.PublicAccess) error {
	if public.ByObjectACL {
		return fmt.Errorf("the object still has a public ACL: run \"aws s3api put-object-acl --bucket %s --key KEY "+
			"--acl private\" with the key %q", t.bucket, public.Prefix)
	}
	allowed := describeAccess(public.PublicAccess)
	if public.ByACL {
		return fmt.Errorf("anyone can still %s, and the bucket has a public ACL: make all of %s/%s private, or "+
			"run \"aws s3api put-bucket-acl --bucket %[3]s --acl private\"", allowed, t.alias, t.bucket)
	}
	// The cause is in the bucket policy, such as a grant for a parent folder.
	return fmt.Errorf("anyone can still %s: close the shorter prefix that \"mc anonymous list %s/%s\" shows, or "+
		"edit the policy with get-json and set-json", allowed, t.alias, t.bucket)
}
