package s3import

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// reconcileUsers runs one pass of the import over the users, groups, policies and access keys. It fetches an export of
// them from the source, and forwards it to the destination, which does the comparing and importing itself.
func (im *importer) reconcileUsers(ctx context.Context) error {
	subject := Difference{Subject: "users"}
	zipped, err := im.exportUsers(ctx)
	if err != nil {
		return im.reportOrStop(ctx, subject, err)
	}
	if zipped == nil { // the source has no users
		return nil
	}
	err = im.sendUsers(ctx, zipped)
	return im.reportOrStop(ctx, subject, err)
}

// exportUsers downloads a zip file with the source's users, groups, policies and access keys. It returns nil without an
// error if the source does not manage users.
func (im *importer) exportUsers(ctx context.Context) ([]byte, error) {
	if dir, isFolder := im.source.(folder); isFolder {
		users, err := dir.Users()
		if err != nil {
			return nil, err
		}
		return users.Zip()
	}
	zipped, err := im.from.admin.Send(ctx, http.MethodGet, "export-iam", nil, nil)
	switch {
	case isStatus(err, http.StatusBadRequest): // the source is a Mini Ozone that runs without authentication
		return nil, nil
	case isStatus(err, http.StatusForbidden):
		return nil, fmt.Errorf("%w Use the key of an administrator of the source, or name the buckets to copy", err)
	case err != nil:
		return nil, fmt.Errorf("%w. Use the server's own address, not that of a proxy, and see its log. "+
			"MinIO cannot export a policy with NotAction: write it with Action", err)
	}
	// MinIO leaves its own administrator out of the export.
	return im.addAdministrator(zipped)
}

// addAdministrator adds MinIO's administrator to an export of users, because MinIO leaves it out. That is possible only
// if the import signs with the administrator's key, and so knows the secret. Otherwise the export stays as it is.
func (im *importer) addAdministrator(zipped []byte) ([]byte, error) {
	users, err := api.ReadIAM(zipped)
	if err != nil {
		return nil, err
	}
	name := im.From.AccessKey
	_, isUser := users.Users[name]
	_, isKey := users.Keys[name]
	// A permanent key that works, but is not in the export, must be the administrator's.
	inExport := isUser || isKey
	isTemporary := im.From.SessionToken != ""
	if inExport || isTemporary {
		return zipped, nil
	}
	// The administrator becomes an ordinary user with consoleAdmin, MinIO's policy for full access.
	if users.Policies["consoleAdmin"] == nil {
		users.Policies["consoleAdmin"] = []byte(`{"Version":"2012-10-17","Statement":[` + api.ConsoleAdmin + `]}`)
	}
	users.Users[name] = api.User{SecretKey: im.From.SecretKey, Status: api.Enabled}
	users.UserPolicies[name] = api.Attached{Version: 1, Policies: "consoleAdmin"}
	return users.Zip()
}

// sendUsers uploads an export of users, groups, policies and access keys to the destination, and handles the
// differences that the destination reports back. In the copying pass, the destination imports what it can. In the
// checking pass, it only compares.
func (im *importer) sendUsers(ctx context.Context, zipped []byte) error {
	operation := "import-iam-v2"
	if im.checking {
		operation = "import-iam-dry-run"
	}
	query := url.Values{"overwrite": {strconv.FormatBool(im.Overwrite)}}
	response, err := im.to.admin.Send(ctx, http.MethodPut, operation, query, zipped)
	_, isFolder := im.source.(folder)
	refusal, isRefused := errors.AsType[*api.Error](err)
	if isFolder && isRefused && refusal.Code == api.OpenMode {
		const reason = "not copied, because rights do not apply in open mode: any access key may do everything"
		return im.fixOrReport(ctx, Difference{Kind: Note, Subject: "on users", Reason: reason}, nil)
	}
	if isStatus(err, http.StatusBadRequest) { // for example, the destination runs without authentication
		return im.fixOrReport(ctx, Difference{Kind: Unsupported, Subject: "users", Reason: err.Error()}, nil)
	}
	if isRefused && refusal.Code == api.ImportIncomplete {
		return ozerr.New(Incomplete, "%s", refusal.Message) // later requests would only fail, and hide the reason
	}
	if err != nil {
		return err
	}
	var result api.ImportResult
	if err := json.Unmarshal(response, &result); err != nil {
		return err
	}

	sendAgain, err := im.handleIAMDifferences(ctx, result.Differences)
	if err != nil {
		return err
	}

	// The destination has refused some entities, and handleIAMDifferences has removed extra ones that may have
	// blocked their names. Each repetition requires another removal, so the recursion ends.
	if sendAgain {
		return im.sendUsers(ctx, zipped)
	}

	// Tell the operator if the import's own key for the source now works at the destination too.
	return im.noteSourceUser(ctx, result.Added.Users)
}

// handleIAMDifferences fixes or reports the differences in users, groups, policies and access keys that the destination
// has found. The destination has already added and changed what it could, so the only fix left is to remove the extra
// entities, which the source does not have.
//
// The destination may have refused an entity only because an extra one had the same name. So sendAgain asks for another
// import if there was both a refusal and a removal.
func (im *importer) handleIAMDifferences(ctx context.Context, found []api.Difference) (sendAgain bool, _ error) {
	var removedAny, refusedAny bool
	for _, entry := range found {
		d := Difference{Kind: entry.Kind, Subject: entry.Entity + " " + Printable(entry.Name), Reason: entry.Reason}
		var fix func() error // fixOrReport calls it only if the options allow deletions
		if entry.Kind == Extra {
			fix = func() error {
				if err := im.to.removeEntity(ctx, entry); err != nil {
					return err
				}
				removedAny = true
				return nil
			}
		} else if entry.Refusal != "" {
			refusedAny = true
			// This only saves the reason. fixOrReport reports the difference with it in the checking pass.
			im.recordFailure(d, entry.Refusal)
			// A new user whose secret is refused exists all the same, and the check calls that user different.
			im.recordFailure(Difference{Kind: Different, Subject: d.Subject}, entry.Refusal)
		}
		if err := im.fixOrReport(ctx, d, fix); err != nil {
			return false, err
		}
	}
	return removedAny && refusedAny, nil
}

// noteSourceUser tells the operator if the access key with which the import reads the source has become a user of the
// destination. The operator may not expect that key to work in both stores.
func (im *importer) noteSourceUser(ctx context.Context, addedUsers []string) error {
	name := im.From.AccessKey
	wasAdded := !im.DryRun && slices.Contains(addedUsers, name)
	alreadyUsedForBoth := name == im.To.AccessKey
	if !wasAdded || alreadyUsedForBoth {
		return nil
	}
	return im.fixOrReport(ctx, Difference{Kind: Note, Subject: "on the user " + name,
		Reason: "it has the same rights as at the source. Disable it if no application needs it"}, nil)
}

// removeEntity removes a user, a group, a policy or an access key.
func (s *store) removeEntity(ctx context.Context, e api.Difference) (err error) {
	switch e.Entity {
	case api.KeyEntity:
		_, err = s.admin.Send(ctx, http.MethodDelete, "delete-service-account", url.Values{"accessKey": {e.Name}}, nil)
	case api.UserEntity:
		_, err = s.admin.Send(ctx, http.MethodDelete, "remove-user", url.Values{"accessKey": {e.Name}}, nil)
	case api.GroupEntity:
		doc, _ := json.Marshal(map[string]any{"group": e.Name, "isRemove": true}) // strings can always be encoded
		_, err = s.admin.Send(ctx, http.MethodPut, "update-group-members", nil, doc)
	case api.PolicyEntity:
		_, err = s.admin.Send(ctx, http.MethodDelete, "remove-canned-policy", url.Values{"name": {e.Name}}, nil)
	}
	return err
}

func isStatus(err error, status int) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Status == status
}
