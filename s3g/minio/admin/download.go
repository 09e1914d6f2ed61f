package admin

import (
	"io"
	"net/http"
)

// download is a response that can be larger than the memory, and is therefore sent while it is produced.
type download struct {
	contentType string
	write       func(io.Writer) error
}

// isDownload reports whether the result of an operation is a download.
func isDownload(name string) bool {
	switch name {
	case "export-bucket-metadata", "replication/diff", "replication/mrf":
		return true
	}
	return false
}

// sendDownload streams a response to the client while content.write produces it.
func (c *call) sendDownload(w http.ResponseWriter, content download) error {
	// The gateway normally releases a request's memory reservation when the response begins. A download is still being
	// produced then, so keep the reservation until the end.
	c.received.Writer.KeepMemory(c.LargeResponseMemory + int64(len(c.Body)))

	w.Header()["Content-Type"] = []string{content.contentType}
	w.Header()["Cache-Control"] = []string{"no-store"}
	if err := content.write(w); err != nil {
		// If the response has already begun, the gateway can signal this error only by breaking the connection.
		return c.minioError(err)
	}
	if c.received.Writer.Status == 0 { // the download is empty, so no write has sent the status
		w.WriteHeader(http.StatusOK)
	}
	return nil
}
