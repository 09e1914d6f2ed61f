package backend

import (
	"errors"
	"net/http"
	"strings"
	"syscall"

	"github.com/minio/minio-go/v7"
)

// IsFull reports whether a write has failed because the disk, the store or a quota of the repository is full.
func IsFull(err error) bool {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return true
	}
	refusal, _ := errors.AsType[minio.ErrorResponse](err)
	return refusal.StatusCode == http.StatusInsufficientStorage || strings.HasSuffix(refusal.Code, "QuotaExceeded")
}
