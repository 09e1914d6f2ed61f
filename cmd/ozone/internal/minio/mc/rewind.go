package mc

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/typedtime"
	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

// The values for the parameter targets of withRewind.
const (
	forAllPaths    = 0
	exceptLastPath = 1
)

// withRewind adds --rewind, which reads from the history of a bucket, with or without versioning. It rewrites
// ALIAS/BUCKET/KEY to ALIAS/BUCKET/.snapshot/TIME/KEY. targets is the number of arguments at the end that stay as they
// are, because the command writes to them.
func (s *session) withRewind(cmd *cobra.Command, targets int) *cobra.Command {
	var rewind string
	cmd.Flags().Var((*nonEmpty)(&rewind), "rewind",
		"use the bucket as it was at a `time`, such as 10m or 2026.12.22T10:05")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if rewind == "" {
			return run(cmd, args)
		}
		at, err := typedtime.Parse(rewind, time.Now())
		if err != nil {
			return fmt.Errorf("--rewind %s: %w", rewind, err)
		}
		s.rewindsTo = snapshotpath.Root + at.UTC().Format(time.RFC3339) + "/"
		for i, path := range args[:len(args)-targets] {
			alias, rest, _ := strings.Cut(path, "/")
			bucket, key, _ := strings.Cut(rest, "/")
			local, err := s.isLocal(path)
			isInStore := err == nil && !local
			if !isInStore || bucket == "" {
				return fmt.Errorf("%s: --rewind needs ALIAS/BUCKET", path)
			}
			args[i] = alias + "/" + bucket + "/" + s.rewindsTo + key
		}
		return run(cmd, args)
	}
	return cmd
}

// rewinding tells the store that the requests for a folder of the past are meant so. minio-go has no option for a query
// parameter of listings and tags, so the request is signed anew.
type rewinding struct {
	http.RoundTripper
	folder string // "" without --rewind
	keys   alias
}

// signedRegion finds the region in the header Authorization.
var signedRegion = regexp.MustCompile(`/([^/]*)/s3/aws4_request,`)

func (t rewinding) RoundTrip(r *http.Request) (*http.Response, error) {
	query := r.URL.Query()
	isInFolder := strings.Contains(r.URL.Path, t.folder) || strings.HasPrefix(query.Get("prefix"), t.folder)
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	copiesFromFolder := strings.Contains(r.Header.Get(copySourceHeader), s3utils.EncodePath(t.folder))
	readsThePast := (isInFolder && isRead) || copiesFromFolder
	if t.folder == "" || !readsThePast {
		return t.RoundTripper.RoundTrip(r)
	}
	if region := signedRegion.FindStringSubmatch(r.Header.Get("Authorization")); region != nil {
		r = r.Clone(r.Context())
		query.Set(snapshotpath.Parameter, "")
		r.URL.RawQuery = s3utils.QueryEncode(query)
		r = signer.SignV4(*r, t.keys.AccessKey, t.keys.SecretKey, t.keys.SessionToken, region[1])
	}
	return t.RoundTripper.RoundTrip(r)
}
