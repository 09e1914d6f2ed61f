package takeback

import (
	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// AuditRevocation writes an audit record if a request is a step of "ozone admin revoke". err is the result of the step.
func AuditRevocation(log zerolog.Logger, req *ompb.Request, err error) {
	ofBucket, ofIAM := req.GetCloseOpenings(), req.GetChangeIam()
	if !req.UndoesSetting || (ofBucket == nil && ofIAM == nil) {
		return
	}
	var names []string // none for the settings of a bucket
	for _, d := range ofIAM.GetDocuments() {
		names = append(names, d.Name)
	}
	for _, v := range ofBucket.GetVersions() {
		if v.UploadId != "" {
			names = append(names, v.Key+"?uploadId="+v.UploadId)
		} else {
			names = append(names, v.Key+"?versionId="+v.VersionId)
		}
	}
	auditRecord(log, req, "Revoke", ofBucket.GetRef()).Strs("names", names).Err(err).Msg("audit")
}
