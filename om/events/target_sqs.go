package events

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/mini-ozone/mini-ozone/internal/security/authorities"
	"github.com/mini-ozone/mini-ozone/internal/security/redact"
)

// Limits of one SendMessageBatch.
const (
	sqsBatchEntries = 10
	sqsBatchBytes   = 256 << 10 // of all messages together; AWS allows more, but not every emulator does
	sqsAnswerBytes  = 64 << 10
)

// sqsTarget sends messages to a standard queue, with SendMessageBatch of SQS's JSON protocol. om/DESIGN.md says why it
// does not use AWS's SDK.
type sqsTarget struct {
	*queue
	client *http.Client

	// After a failure, the next request has only one message. SQS may accept the entries behind a refused one, and
	// every retry would add another copy of them to the queue.
	failed bool
}

// sqsEntry is a message in a request.
type sqsEntry struct {
	ID   string `json:"Id"`
	Body string `json:"MessageBody"`
}

// sqsEscapes escapes the only characters that SQS refuses and that encoding/json leaves as they are.
var sqsEscapes = strings.NewReplacer("\uFFFE", `\ufffe`, "\uFFFF", `\uffff`)

func newSQS(address string, trusted *x509.CertPool) (publisher, error) {
	q, err := parseQueue(address, trusted)
	if err != nil {
		return nil, err
	}
	// Only the operator's address is contacted: no proxy from the environment, and no redirection.
	transport := authorities.Transport(trusted)
	transport.Proxy = nil
	transport.TLSClientConfig = q.tls
	return &sqsTarget{queue: q, client: &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

// publish sends the messages in batches, and stops at the first message that SQS has not confirmed.
func (s *sqsTarget) publish(ctx context.Context, messages []payload) error {
	for sent := 0; sent < len(messages); {
		accepted, err := s.sendBatch(ctx, s.nextBatch(messages[sent:]))
		sent += accepted
		s.failed = err != nil
		if err != nil {
			return &partial{err, sent}
		}
	}
	return nil
}

// nextBatch returns as many of the first messages as fit into a request, and at least one.
func (s *sqsTarget) nextBatch(messages []payload) (entries []sqsEntry) {
	size := 0
	for i, m := range messages {
		body := sqsEscapes.Replace(string(m.body))
		size += len(body)
		isFull := s.failed || i == sqsBatchEntries || size > sqsBatchBytes
		if i > 0 && isFull {
			break
		}
		entries = append(entries, sqsEntry{strconv.Itoa(i), body})
	}
	return entries
}

// sendBatch makes one request. It returns how many of the first entries are in the queue, and an error unless all are.
func (s *sqsTarget) sendBatch(ctx context.Context, entries []sqsEntry) (accepted int, err error) {
	body, err := json.Marshal(struct {
		QueueURL string     `json:"QueueUrl"`
		Entries  []sqsEntry `json:"Entries"`
	}{s.url, entries})
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.endpoint, bytes.NewReader(body))
	if err != nil {
		return 0, redact.Error(err)
	}
	req.Header.Set("Content-Type", "application/x-amz-json-1.0")
	req.Header.Set("User-Agent", "Ozone")
	req.Header.Set("X-Amz-Target", "AmazonSQS.SendMessageBatch")
	req.Header.Set("X-Amz-Content-Sha256", fmt.Sprintf("%x", sha256.Sum256(body))) // the signer takes it from here
	req = signer.SignV4WithServiceType(*req, s.keys.AccessKey, s.keys.Secret, s.keys.SessionToken, s.region, "sqs")
	resp, err := s.client.Do(req)
	if err != nil {
		return 0, authorities.WithAdvice(redact.Error(err))
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, sqsAnswerBytes))
	if err != nil {
		return 0, err
	}
	return confirmedEntries(entries, resp.StatusCode, answer)
}

// Close closes the connections.
func (s *sqsTarget) Close() { s.client.CloseIdleConnections() }
