package mc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// newClusterCommand returns the commands that export users and the settings of buckets, and import them.
func (s *session) newClusterCommand() *cobra.Command {
	// Both decoders also return the failures of a response that they can decode only in part.
	importUsers := s.newImportCommand("Import users, groups, policies and access keys", "import-iam-v2",
		func(response []byte) ([]string, error) {
			var r api.ImportResult
			err := json.Unmarshal(response, &r)
			return r.Failed.All(), err
		})
	importBuckets := s.newImportCommand("Create buckets with their settings", "import-bucket-metadata",
		func(response []byte) ([]string, error) {
			var r api.BucketResult
			err := json.Unmarshal(response, &r)
			var failed []string
			for _, name := range slices.Sorted(maps.Keys(r.Buckets)) {
				for _, reason := range r.Buckets[name].Errors() {
					failed = append(failed, name+": "+reason)
				}
			}
			return failed, err
		})
	return group("cluster", "Export and import users and the settings of buckets",
		group("iam",
			"Users, groups, policies and access keys", importUsers, s.newExportCommand("export-iam", "iam-info")),
		group("bucket", "Settings of buckets", importBuckets,
			s.newExportCommand("export-bucket-metadata", "bucket-metadata")))
}

// newImportCommand returns a command that sends a zip file to an operation of the admin API. failures finds in the
// response what was not imported.
func (s *session) newImportCommand(short, operation string,
	failures func(response []byte) ([]string, error)) *cobra.Command {
	return s.adminCommand("import ALIAS FILE", short, func(ctx context.Context, a *adminAPI, args []string) error {
		file := args[0] // adminCommand has consumed ALIAS
		zipped, err := usertext.ReadBytes(file, maxArchive)
		if err != nil {
			return err
		}
		response, err := a.send(ctx, http.MethodPut, operation, nil, zipped)
		if err != nil {
			return err
		}
		// A response that was decoded only in part may still name failures. They take precedence over err.
		failed, err := failures(response)
		for _, f := range failed {
			fmt.Fprintln(s.out, "not imported:", f)
		}
		if len(failed) > 0 {
			return fmt.Errorf("%s was imported only in part", file)
		}
		return s.printIfOK(err, "Imported %s\n", file)
	})
}

// newExportCommand returns the command that writes a file into the current folder, with the name that MinIO's client
// gives it. Only its owner can read the file, because it may contain secrets.
func (s *session) newExportCommand(operation, nameSuffix string) *cobra.Command {
	return s.adminCommand("export ALIAS", "Write a zip file", func(ctx context.Context, a *adminAPI, _ []string) error {
		zipped, err := a.send(ctx, http.MethodGet, operation, url.Values{}, nil)
		if err != nil {
			return err
		}
		name := a.alias + "-" + nameSuffix + ".zip"
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, writeErr := f.Write(zipped)
		syncErr := f.Sync()
		closeErr := f.Close()
		return s.printIfOK(cmp.Or(writeErr, syncErr, closeErr), "Exported to %s\n", name)
	})
}
