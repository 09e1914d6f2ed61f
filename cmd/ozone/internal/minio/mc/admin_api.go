package mc

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
)

// adminAPI is MinIO's admin API of a store. Some documents with secrets are encrypted.
type adminAPI struct {
	api.Client
	alias string
}

// adminTimeout is for one request to the admin API.
const adminTimeout = 30 * time.Second

// adminAPI returns a client for the admin API of the store that path names, as ALIAS or ALIAS/BUCKET.
func (s *session) adminAPI(path string) (*adminAPI, error) {
	name, _, _ := strings.Cut(path, "/")
	a, err := s.existingAlias(name)
	if err != nil {
		return nil, err
	}
	client, err := s.httpClient()
	return &adminAPI{alias: name, Client: api.Client{
		URL: a.URL, AccessKey: a.AccessKey, SecretKey: a.SecretKey, SessionToken: a.SessionToken, HTTP: client,
	}}, err
}

// send sends a request and returns the body of the response.
func (a *adminAPI) send(ctx context.Context, method, operation string, query url.Values, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	return a.Send(ctx, method, operation, query, body)
}

// Values for the parameter encrypted of get. The store encrypts responses that may contain secrets.
const (
	plainResponse     = false
	encryptedResponse = true
)

// get decodes the JSON response to an operation of MinIO's admin API into out. encrypted says that this operation
// encrypts its response with the caller's secret key.
func (a *adminAPI) get(ctx context.Context, operation string, query url.Values, encrypted bool, out any) error {
	response, err := a.send(ctx, http.MethodGet, operation, query, nil)
	if err == nil && encrypted {
		response, err = api.Decrypt(a.SecretKey, response)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(response, out)
}

// sendEncrypted sends in as JSON that is encrypted with the caller's secret key, as MinIO's admin API expects it.
// Unless out is nil, it decrypts the response and decodes it into out.
func (a *adminAPI) sendEncrypted(ctx context.Context, method, operation string, query url.Values, in, out any) error {
	text, err := json.Marshal(in)
	if err != nil {
		return err
	}
	body, err := api.Encrypt(a.SecretKey, text)
	if err != nil {
		return err
	}
	response, err := a.send(ctx, method, operation, query, body)
	if err != nil || out == nil {
		return err
	}
	if response, err = api.Decrypt(a.SecretKey, response); err != nil {
		return err
	}
	return json.Unmarshal(response, out)
}
