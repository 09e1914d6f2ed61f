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

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// compareUsers compares the users, groups, policies and access keys. zipped is an export of them, nil if the source
// has to be asked for one.
func (im *importer) compareUsers(ctx context.Context, zipped []byte) (err error) {
	if zipped == nil {
		zipped, err = im.exportUsers(ctx)
	}
	if zipped != nil && err == nil {
		err = im.sendUsers(ctx, zipped)
	}
	return im.reportOrStop(ctx, Difference{Subject: "users"}, err)
}

// exportUsers returns an export of the source, nil if it has no users.
func (im *importer) exportUsers(ctx context.Context) ([]byte, error) {
	zipped, err := im.from.admin.Send(ctx, http.MethodGet, "export-iam", nil, nil)
	if isStatus(err, http.StatusBadRequest) { // another Mini Ozone in open mode
		return nil, nil
	}
	if isStatus(err, http.StatusForbidden) {
		return nil, fmt.Errorf("%w Use the key of an administrator of the source, or name the buckets to copy", err)
	} else if err != nil {
		return nil, fmt.Errorf("%w. Use the server's own address, not that of a proxy, and see its log. "+
			"MinIO cannot export a policy with NotAction: write it with Action", err)
	}
	return im.withRoot(zipped)
}

// withRoot adds MinIO's administrator to an export of users, because MinIO leaves it out. That is possible only if the
// import signs with the administrator's key, and so knows the secret. Otherwise the export stays as it is.
func (im *importer) withRoot(zipped []byte) ([]byte, error) {
	users, err := api.ReadIAM(zipped)
	if err != nil {
		return nil, err
	}
	name := im.From.AccessKey
	_, isUser := users.Users[name]
	_, isKey := users.Keys[name]
	// A permanent key that works, but is not in the export, must be the administrator's.
	inExport := isUser || isKey
	if inExport || im.From.SessionToken != "" {
		return zipped, nil
	}
	if users.Policies["consoleAdmin"] == nil {
		users.Policies["consoleAdmin"] = []byte(`{"Version":"2012-10-17","Statement":[` + api.ConsoleAdmin + `]}`)
	}
	users.Users[name] = api.User{SecretKey: im.From.SecretKey, Status: api.Enabled}
	users.UserPolicies[name] = api.Attached{Version: 1, Policies: "consoleAdmin"}
	return users.Zip()
}

// sendUsers lets the destination compare its users with an export. Unless this is the check, it also imports them.
func (im *importer) sendUsers(ctx context.Context, zipped []byte) error {
	operation := "import-iam-v2"
	query := url.Values{"overwrite": {strconv.FormatBool(im.Overwrite)}}
	if im.checking {
		operation = "import-iam-dry-run"
	}
	response, err := im.to.admin.Send(ctx, http.MethodPut, operation, query, zipped)
	if isStatus(err, http.StatusBadRequest) { // as in open mode
		return im.fixOrReport(ctx, Difference{Kind: Unsupported, Subject: "users", Reason: err.Error()}, nil)
	}
	if err != nil {
		return err
	}
	var result api.ImportResult
	if err := json.Unmarshal(response, &result); err != nil {
		return err
	}
	var removed, refused bool
	for _, e := range result.Differences {
		d := Difference{Kind: e.Kind, Subject: e.Entity + " " + printable(e.Name), Reason: e.Reason}
		// The destination has already added and changed what it could. Only removing the extras is left to do.
		var fix func() error
		if e.Kind == Extra {
			fix = func() error {
				err := im.to.removeEntity(ctx, e)
				removed = removed || err == nil
				return err
			}
		} else if e.Refusal != "" {
			refused = true
			im.recordFailure(d, e.Refusal)
		}
		if err := im.fixOrReport(ctx, d, fix); err != nil {
			return err
		}
	}
	// An entity may have been refused because an extra one had its name, so the import is repeated after a removal.
	if removed && refused {
		return im.sendUsers(ctx, zipped)
	}
	// The key with which the import reads the source is now a user here too, which the operator may not expect.
	name := im.From.AccessKey
	addedSourceUser := !im.DryRun && slices.Contains(result.Added.Users, name)
	if addedSourceUser && name != im.To.AccessKey {
		return im.fixOrReport(ctx, Difference{Kind: Note, Subject: "on the user " + name,
			Reason: "it has the same rights as at the source. Disable it if no application needs it"}, nil)
	}
	return nil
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
