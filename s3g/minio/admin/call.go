package admin

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
	"github.com/mini-ozone/mini-ozone/s3g/minio/api"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3json"
)

// call is a request that is being executed.
type call struct {
	*Service
	*iam.Request // the caller, and the decision for the audit log
	received     *request.Request
	Query        url.Values
	Body         []byte
	ctx          context.Context
	state        *iam.State // for operations on users, groups, policies and access keys; changes apply to the newest
	resource     string     // ARN of the bucket that the request is about, "" if it is about what the form names
	needs        []need     // added by parse
}

// task executes an operation and returns the document of the response, a file, a download or a stream.
type task func() (any, error)

// file is a response that is a zip file.
type file []byte

// execute parses, authorizes and runs an operation.
func (c *call) execute(op *operation) (any, error) {
	// The response would be encrypted with the caller's secret, which open mode does not know.
	if op.encrypted && c.Secret == "" {
		return nil, errOpenMode
	}
	// Some operations must decrypt their body to learn what to authorize. That is expensive, so callers who cannot
	// have the right for any resource are refused first.
	possible := func(action string) bool {
		return c.iam.Possible(c.Request, action, cmp.Or(aliases[action], op.alias))
	}
	if len(op.needsAnyOf) > 0 && !slices.ContainsFunc(op.needsAnyOf, possible) {
		return nil, s3err.AccessDenied
	}
	// Only operations on IAM read its state, so that traces also work while om does not respond.
	// An operation without fixed needs is one on IAM, whose needs depend on its parameters.
	if len(op.needs) == 0 || strings.HasPrefix(op.needs[0], "iam:") {
		if err := c.readState(); err != nil {
			return nil, err
		}
	}
	run, err := op.parse(c)
	if err != nil {
		return nil, err
	}
	if err := c.authorize(op); err != nil {
		return nil, err
	}
	return run()
}

// withCallersSecret encrypts or decrypts a document with a key that is derived from the caller's secret. Callers take
// turns.
func (c *call) withCallersSecret(f func(secret string, document []byte) ([]byte, error),
	document []byte) ([]byte, error) {
	done, err := c.awaitTurn()
	if err != nil {
		return nil, err
	}
	defer done()
	return f(c.Secret, document)
}

// readEncrypted decrypts and parses the document of the request.
func (c *call) readEncrypted(v any) error {
	if c.Secret == "" {
		return errOpenMode
	}
	text, err := c.withCallersSecret(api.Decrypt, c.Body)
	if errors.Is(err, api.ErrSecret) {
		return s3err.InvalidRequest.Wrap(err).With("The body is not encrypted with the secret key of the caller.")
	}
	if err != nil {
		return err
	}
	return parseDocument(text, v)
}

func parseDocument(text []byte, v any) error {
	if err := s3json.Unmarshal(text, v); err != nil {
		return s3err.InvalidRequest.Wrap(err).With("The body is not a valid JSON document.")
	}
	return nil
}

// readName returns a parameter of the URL that names an entity, and sets it as a parameter of IAM.
func (c *call) readName(parameter, ofIAM string) (string, error) {
	v := c.Query.Get(parameter)
	if v == "" {
		return "", s3err.Argument(parameter, v, "The parameter "+parameter+" is missing.")
	}
	c.Form.Set(ofIAM, v)
	return v, nil
}

// readState sets c.state to the current state of IAM.
func (c *call) readState() (err error) {
	c.state, err = c.iam.Directory().State(c.ctx, 0)
	return err
}

// splitNames splits a list of names at its commas. Spaces are part of the names.
func splitNames(names string) []string {
	return strings.FieldsFunc(names, func(r rune) bool { return r == ',' })
}
