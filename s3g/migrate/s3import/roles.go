package s3import

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/s3g/s3client"
)

// reportRoles reports the roles of another Mini Ozone that the destination lacks. No export has them.
func (im *importer) reportRoles(ctx context.Context) error {
	if !im.checking || im.from == nil {
		return nil
	}
	var atSource, here []string
	err := im.Retry(ctx, func() (err error) {
		if atSource, err = im.from.roles(ctx); atSource != nil && err == nil {
			here, err = im.to.roles(ctx)
		}
		return err
	})
	if err != nil {
		return im.reportOrStop(ctx, Difference{Subject: "roles"}, err)
	}
	for _, name := range atSource {
		if !slices.Contains(here, name) {
			im.reportUnfixable(Difference{Kind: Unsupported, Subject: "role " + Printable(name),
				Reason: "create it here, with its policies and its identity provider"})
		}
	}
	return nil
}

// roles returns the names of the store's roles. A store without IAM's API, such as MinIO, has none.
func (s *store) roles(ctx context.Context) (names []string, _ error) {
	form := url.Values{"Action": {"ListRoles"}, "Version": {"2010-05-08"}}
	for {
		answer, err := s.sendToIAM(ctx, form)
		if status := s3client.Status(err); status != 0 && status != http.StatusForbidden && !s3client.IsTemporary(err) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		var page struct {
			Names  []string `xml:"ListRolesResult>Roles>member>RoleName"`
			Marker string   `xml:"ListRolesResult>Marker"`
		}
		if err := xml.Unmarshal(answer, &page); err != nil {
			return nil, err
		}
		names = append(names, page.Names...)
		if page.Marker == "" {
			return names, nil
		}
		form.Set("Marker", page.Marker)
	}
}

// sendToIAM sends a request of IAM's API. Mini Ozone also takes it with a signature for STS, which minio-go can make.
func (s *store) sendToIAM(ctx context.Context, form url.Values) ([]byte, error) {
	body := form.Encode()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/", strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	if s.admin.SessionToken != "" {
		r.Header.Set("X-Amz-Security-Token", s.admin.SessionToken)
	}
	resp, err := s.HTTP.Do(signer.SignV4STS(*r, s.admin.AccessKey, s.admin.SecretKey, "us-east-1"))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, s3client.ResponseError(resp)
	}
	answer, err := io.ReadAll(resp.Body)
	return answer, errors.Join(err, resp.Body.Close())
}
