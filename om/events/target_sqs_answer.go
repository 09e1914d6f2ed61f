package events

import (
	"cmp"
	"crypto/md5"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// sqsAnswer is the result of SendMessageBatch, or the error of the whole request. It leaves out the texts of errors,
// because AWS quotes the session token in that of a wrong signature.
type sqsAnswer struct {
	Successful []sqsResult `json:"Successful"`
	Failed     []sqsResult `json:"Failed"`
	Type       string      `json:"__type"` // such as com.amazonaws.sqs#QueueDoesNotExist

	// goaws uses the names of SQS's older protocol.
	SuccessfulOfGoaws []sqsResult `json:"SendMessageBatchResultEntry"`
	CodeOfGoaws       string      `json:"Code"`
}

// sqsResult is the outcome of one entry.
type sqsResult struct {
	ID   string `json:"Id"`
	MD5  string `json:"MD5OfMessageBody"`
	Code string `json:"Code"`
}

// confirmedEntries returns how many of the first entries an answer confirms, and an error unless it confirms all. The
// status 200 proves nothing: SQS also sends it if entries have failed, and so does many a server that is no queue.
func confirmedEntries(entries []sqsEntry, status int, body []byte) (int, error) {
	var answer sqsAnswer
	if err := json.Unmarshal(body, &answer); err != nil {
		return 0, sqsError(status, "")
	}
	if status != http.StatusOK {
		return 0, sqsError(status, cmp.Or(answer.Type, answer.CodeOfGoaws))
	}
	successful := slices.Concat(answer.Successful, answer.SuccessfulOfGoaws)
	for i, entry := range entries {
		isOfEntry := func(r sqsResult) bool { return r.ID == entry.ID }
		if at := slices.IndexFunc(answer.Failed, isOfEntry); at >= 0 {
			return i, sqsError(status, answer.Failed[at].Code)
		}
		at := slices.IndexFunc(successful, isOfEntry)
		if at < 0 {
			return i, sqsError(status, "")
		}
		if !strings.EqualFold(successful[at].MD5, fmt.Sprintf("%x", md5.Sum([]byte(entry.Body)))) {
			return i, errors.New("the queue confirms a message with a wrong checksum")
		}
	}
	return len(entries), nil
}

// sqsCode matches the name of an error, which may follow a namespace.
var sqsCode = regexp.MustCompile(`^(?:[\w.]+#)?([A-Za-z.]{1,80})$`)

// sqsError describes a refusal with its code, which is "" if the answer has none.
func sqsError(status int, code string) error {
	match := sqsCode.FindStringSubmatch(code)
	if match == nil {
		return fmt.Errorf("the answer, with the status %d, is not SQS's: check the queue's URL", status)
	}
	code = match[1]
	switch {
	case code == "QueueDoesNotExist" || strings.HasSuffix(code, "NonExistentQueue"):
		return errors.New("the queue does not exist: create it, or check the target's URL and region")
	case status == http.StatusForbidden || strings.HasPrefix(code, "AccessDenied"):
		return fmt.Errorf("the queue answers %s: check the keys, the region and the right sqs:SendMessage", code)
	}
	return fmt.Errorf("the queue answers %s", code)
}
