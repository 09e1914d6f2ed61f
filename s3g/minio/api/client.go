// Package api defines what clients and servers of MinIO's admin API have in common: requests, their encryption, and the
// zip files in which users and the settings of buckets are exported.
package api

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/minio/minio-go/v7/pkg/signer"
)

// Client sends requests to the admin API of a store.
type Client struct {
	URL                                string // http://host:port
	AccessKey, SecretKey, SessionToken string
	HTTP                               *http.Client
}

// Error is an error of the API.
type Error struct {
	Status        int `json:"-"`
	Code, Message string
}

// Error implements error.
func (e *Error) Error() string { return e.Code + ": " + e.Message }

// ImportIncomplete is the code of an Error that MinIO does not have: an import of users has stopped halfway, because
// its sender has lost the right to it.
const ImportIncomplete = "ImportIncomplete"

// OpenMode is the code of an Error that MinIO does not have either: the store has no users to manage.
const OpenMode = "OpenMode"

// ErrNoAPI is the error if the store does not provide the API.
var ErrNoAPI = errors.New("the store does not answer with MinIO's admin API")

// Send sends a request and returns the body of the response. The error is an *Error, ErrNoAPI, or that of the
// connection.
func (c *Client) Send(ctx context.Context, method, operation string, query url.Values, body []byte) ([]byte, error) {
	response, err := c.Open(ctx, method, operation, query, body)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Close() }()
	return io.ReadAll(response)
}

// Open sends a signed request to MinIO's admin API, and returns the response body as a stream, which the caller must
// close. A refusal by the API is an *Error. An error response in any other format yields ErrNoAPI.
func (c *Client) Open(ctx context.Context, method, operation string, query url.Values,
	body []byte) (io.ReadCloser, error) {
	address := c.URL + "/minio/admin/v3/" + operation + "?" + query.Encode()
	req, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if len(body) > 0 {
		req.Header.Set("Content-Type", "application/octet-stream") // without it, MinIO attaches no policies
	}
	sum := sha256.Sum256(body)
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	// Clients of the admin API sign for an empty region.
	resp, err := c.HTTP.Do(signer.SignV4(*req, c.AccessKey, c.SecretKey, c.SessionToken, ""))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 == 2 {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	response, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	failure := &Error{Status: resp.StatusCode}
	if json.Unmarshal(response, failure) != nil || failure.Code == "" {
		return nil, fmt.Errorf("%w: %s", ErrNoAPI, resp.Status)
	}
	return nil, failure
}
