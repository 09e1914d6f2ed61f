// Package sharing gives a user access to one folder of a bucket, lists such shares, and ends them. The console and
// "ozone s3 share" both use it. A share is a part of the bucket policy: authz writes its statements, and defines what
// they mean.
package sharing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// Store is the part of the store that shares need.
type Store interface {
	GetBucket(ctx context.Context, ref client.BucketRef, expectedOwner string) (client.Bucket, error)
	GetBucketDocument(ctx context.Context, ref client.BucketRef, kind, expectedOwner string) (client.Document, error)
	SetBucket(ctx context.Context, ref client.BucketRef, change client.BucketChange,
		expectedOwner string) (client.Bucket, error)
	GatewayWithoutShares(ctx context.Context) (string, error)
}

// Bucket manages the shares of one bucket. It does not check whether the caller may do so.
type Bucket struct {
	Name   string
	Store  Store
	Users  *iam.Directory
	Secure bool   // the store enforces policies
	Owner  string // that the bucket must have for a change; "": any
}

// Access is what a user may do in a folder.
type Access string

// The kinds of access. Write includes Read.
const (
	None  Access = "none"
	Read  Access = "read"
	Write Access = "write"
)

// Share is the access of a user to a folder.
type Share struct {
	Folder  string
	User    string // the present name, or the unique id of a deleted user of IAM
	Access  Access
	Deleted bool // the user no longer exists

	stored authz.Share
}

// Overlaps reports whether the share is of the folder, of one above it, or of one in it.
func (s Share) Overlaps(folder string) bool {
	return strings.HasPrefix(folder, s.Folder) || strings.HasPrefix(s.Folder, folder)
}

// Refusal is the error of a call that has changed nothing. It says what to do.
type Refusal string

func (r Refusal) Error() string { return string(r) }

func refuse(format string, args ...any) error { return Refusal(fmt.Sprintf(format, args...)) }

// Folder returns the prefix of a folder's keys. Without the slash, "reports" would include "reports-private".
func Folder(name string) string {
	if name == "" || strings.HasSuffix(name, "/") {
		return name
	}
	return name + "/"
}

// List returns the shares that overlap a folder, sorted by folder and user. The folder "" is the whole bucket.
func (b Bucket) List(ctx context.Context, folder string) ([]Share, error) {
	_, shares, err := b.read(ctx)
	return slices.DeleteFunc(shares, func(s Share) bool { return !s.Overlaps(Folder(folder)) }), err
}

// read returns the bucket's policy with the present names of its users, and the shares in it.
func (b Bucket) read(ctx context.Context) (*authz.SharePolicy, []Share, error) {
	if !b.Secure {
		return nil, nil, refuse("The store is in open mode, where everyone can use every folder. " +
			"To share folders, turn on secure mode (docs/reference/security.md).")
	}
	stored, err := b.Store.GetBucketDocument(ctx, client.S3Bucket(b.Name), client.DocumentPolicy, "")
	if err != nil && !errors.Is(err, ozerr.DocumentNotFound) {
		return nil, nil, err
	}
	document, err := b.Users.PolicyWithCurrentNames(ctx, stored.Content, stored.Principals)
	if err != nil {
		return nil, nil, err
	}
	policy, err := authz.ReadSharePolicy(document, b.Name)
	if err != nil {
		return nil, nil, err
	}
	shares := []Share{}
	for _, s := range policy.Shares() {
		name, exists, err := b.Users.UserOfPrincipal(ctx, s.Principal)
		if err != nil {
			return nil, nil, err
		}
		share := Share{Folder: s.Folder, User: name, Access: Read, Deleted: !exists, stored: s}
		if s.Write {
			share.Access = Write
		}
		shares = append(shares, share)
	}
	slices.SortFunc(shares, func(a, b Share) int {
		return cmp.Or(cmp.Compare(a.Folder, b.Folder), cmp.Compare(a.User, b.User))
	})
	return policy, shares, nil
}

// Set gives a user this access to a folder, in place of an earlier share of the same folder. None ends the share. If
// another rule gives the user more than that, the change is stored all the same, and warning names the rule.
func (b Bucket) Set(ctx context.Context, folder, user string, wanted Access) (warning string, err error) {
	const maxKey = 1024 // bytes
	folder = Folder(folder)
	if strings.Trim(folder, "/") == "" || len(folder) > maxKey || !objectkey.Valid(folder) {
		return "", refuse("Name a folder in the bucket, as in %s/reports/. Its name must be a valid key.", b.Name)
	}
	if wanted == Write && b.Secure {
		gateway, err := b.Store.GatewayWithoutShares(ctx)
		if err != nil {
			return "", err
		}
		if gateway != "" {
			return "", refuse("Upgrade the gateway %s first, or %s would keep what is uploaded through it.",
				gateway, user)
		}
	}
	// If somebody changes the policy in between, om refuses the write, and the edit begins again.
	err = client.Decide(ctx, func(ctx context.Context) (err error) {
		warning, err = b.edit(ctx, folder, user, wanted)
		return err
	})
	return warning, err
}

// edit is one attempt of Set.
func (b Bucket) edit(ctx context.Context, folder, user string, wanted Access) (warning string, err error) {
	// The bucket is the premise of the write, so it must not be newer than the policy.
	bucket, err := b.Store.GetBucket(ctx, client.S3Bucket(b.Name), "")
	if err != nil {
		return "", err
	}
	policy, shares, err := b.read(ctx)
	if err != nil {
		return "", err
	}
	wasShared := false
	result := outcome{folder: folder, user: user, wanted: wanted}
	for _, share := range shares {
		if share.User == user && share.Folder == folder {
			policy.Remove(share.stored)
			wasShared = true
		} else if share.User == user && !share.Deleted {
			result.otherShares = append(result.otherShares, share)
		}
	}
	if wanted == None && !wasShared {
		return "", refuse("%s/%s is not shared with %s. Take the folder and the user from the list of shares.",
			b.Name, folder, user)
	}

	colleague, err := b.findColleague(ctx, bucket, user, wanted)
	if err != nil {
		return "", err
	}
	if wanted != None {
		policy.Add(authz.Share{Principal: colleague.ARN, Folder: folder, Write: wanted == Write})
	}
	document := &client.Document{Kind: client.DocumentPolicy, Content: policy.Document()}
	rules := access.AccessBucket(bucket)
	if rules.Policy, err = b.bind(ctx, document); err != nil {
		return "", err
	}
	if colleague != nil {
		result.question = authz.Question{
			Caller: colleague.Owner, Principal: colleague.Principal, ConditionKeys: colleague, Bucket: rules,
		}
		if err := result.checkUsable(); err != nil {
			return "", err
		}
		warning = result.excess()
	}
	_, err = b.Store.SetBucket(ctx, client.S3Bucket(b.Name), client.BucketChange{Document: document}, b.Owner)
	return warning, err
}

// findColleague returns the user whose access changes. The result is nil for a deleted user whose share ends.
func (b Bucket) findColleague(ctx context.Context, bucket client.Bucket, name string,
	wanted Access) (*iam.Caller, error) {
	state, err := b.Users.Newest(ctx)
	if err != nil {
		return nil, err
	}
	user, err := b.Users.Find(ctx, state, iam.User, name)
	isMissing := name == "" || iam.HasCode(err, "NoSuchEntity")
	switch {
	case isMissing && wanted == None:
		return nil, nil
	case isMissing:
		return nil, refuse("There is no user %q. Check the name, or create the user first.", name)
	case err != nil:
		return nil, err
	case wanted != None && user.Disabled:
		return nil, refuse("The user %s is disabled. Enable the user first.", name)
	case wanted != None && user.Owner == bucket.Owner:
		return nil, refuse("%s owns the bucket, and needs no share. Name another user.", name)
	}
	return b.Users.Caller(ctx, user.ARN())
}

// bind checks an edited policy as PutBucketPolicy does, adds the ids of its users to document, and returns it parsed.
// The result is nil for an empty document. A share is never public, so BlockPublicPolicy has nothing to refuse.
func (b Bucket) bind(ctx context.Context, document *client.Document) (*authz.Policy, error) {
	if document.Content == nil {
		return nil, nil
	}
	errFull := refuse("The bucket policy is full (%d KiB). End shares or remove statements that you no longer need.",
		authz.MaxPolicy>>10)
	if len(document.Content) > authz.MaxPolicy {
		return nil, errFull
	}
	policy, err := authz.Parse(document.Content, b.Name)
	if err == nil {
		document.Principals, err = b.Users.Principals(ctx, policy)
	}
	if _, isMalformed := errors.AsType[*authz.Malformed](err); isMalformed {
		// In open mode, for example, a policy can name users who do not exist.
		return nil, refuse("Correct the bucket policy first: %v", err)
	}
	if err != nil {
		return nil, err
	}
	if len(document.Content)+iam.GrowthByUniqueIDs(document.Content, document.Principals) > authz.MaxPolicy {
		return nil, errFull
	}
	policy.Bind(document.Principals)
	return policy, nil
}
