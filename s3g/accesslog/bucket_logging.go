package accesslog

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/rs/zerolog"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/identity"
	"github.com/mini-ozone/mini-ozone/internal/s3rules/objectkey"
	"github.com/mini-ozone/mini-ozone/s3g/access"
	"github.com/mini-ozone/mini-ozone/s3g/access/authz"
	"github.com/mini-ozone/mini-ozone/s3g/cache"
	"github.com/mini-ozone/mini-ozone/s3g/encryption"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
	"github.com/mini-ozone/mini-ozone/s3g/storage"
)

// Service manages the access logs of all buckets: their configuration, and the permission to write to their targets.
type Service struct {
	*Log       // nil until Enable is called
	store      storage.Store
	access     *access.Control
	encryption *encryption.Service
	logging    *cache.Documents[*s3xml.LoggingEnabled]
}

// NewService returns a service for the buckets of store.
func NewService(store storage.Store, who *access.Control, keys *encryption.Service) *Service {
	return &Service{
		store: store, access: who, encryption: keys,
		logging: cache.NewDocuments(client.DocumentLogging, store, who.CacheBytes, cache.Content(parseLogging)),
	}
}

// Enable makes the service collect lines, which Run delivers. The parameters are those of New. It must be called
// before the first request.
func (s *Service) Enable(interval time.Duration, memory int64, lost func(lines float64), log zerolog.Logger) {
	s.Log = New(s.findTarget, interval, memory, lost, log)
}

const maxLogPrefix = 512 // leaves half of the 1024 bytes for the rest of a key

// GetBucketLogging handles GET ?logging. Without a log the response is an empty configuration.
func (s *Service) GetBucketLogging(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc, err := s.store.GetBucketDocument(r.Context(), r.BucketRef(), client.DocumentLogging, r.ExpectedOwner(on))
	if errors.Is(err, ozerr.DocumentNotFound) {
		return request.WriteXML(w, &s3xml.BucketLoggingStatus{})
	}
	if err != nil {
		return err
	}
	return request.WriteDocument(w, http.StatusOK, request.XMLType, doc.Content)
}

// PutBucketLogging handles PUT ?logging. A document without LoggingEnabled switches the log off.
func (s *Service) PutBucketLogging(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	b, err := s.access.BucketOf(r, on)
	if err != nil {
		return err
	}
	doc := new(s3xml.BucketLoggingStatus)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	var content []byte
	if doc.LoggingEnabled != nil {
		if err := s.checkLogging(r, on, b, doc.LoggingEnabled); err != nil {
			return err
		}
		content = s3xml.Marshal(doc)
	}
	change := client.BucketChange{Document: &client.Document{Kind: client.DocumentLogging, Content: content}}
	if _, err := s.store.SetBucket(r.Context(), r.BucketRef(), change, r.ExpectedOwner(on)); err != nil {
		return err
	}
	s.Changed(r.Bucket)
	return request.WriteEmpty(w)
}

// checkLogging validates a new logging configuration for the bucket source. As on AWS, the target bucket, which
// receives the log, must exist, have the same owner, and permit the delivery.
func (s *Service) checkLogging(r *request.Request, on *request.Resource, source client.Bucket,
	config *s3xml.LoggingEnabled) error {
	switch {
	case len(config.Grants) > 0:
		return s3err.NotImplemented.With("TargetGrants is not implemented. Use the policy of the target bucket.")
	case len(config.TargetPrefix) > maxLogPrefix || !objectkey.Valid(config.TargetPrefix):
		return s3err.InvalidArgument.With("The target prefix for logging is too long or has invalid characters.").
			WithLimit("%d bytes", maxLogPrefix)
	case !validKeyFormat(config.KeyFormat):
		return s3err.MalformedXML
	}

	refused := s3err.InvalidTargetBucketForLogging.WithField("TargetBucket", config.TargetBucket)
	if !request.PlausibleBucket(config.TargetBucket) {
		return refused
	}
	target, err := s.store.GetBucket(r.Context(), client.S3Bucket(config.TargetBucket), anyOwner)
	if errors.Is(err, ozerr.BucketNotFound) {
		return refused
	}
	if err != nil {
		return err
	}

	if !s.access.Secure { // open mode enforces no permissions
		return nil
	}
	if target.Owner != source.Owner {
		return refused.With("The owner for the bucket to be logged and the target bucket must be the same.")
	}
	permitted, err := s.permitsDelivery(r, on, source, target, config)
	if err != nil {
		return err
	}
	if !permitted {
		return refused.With("The policy of the target bucket must allow logging.s3.amazonaws.com to put objects with " +
			"the target prefix.")
	}
	return nil
}

// permitsDelivery reports whether the access log of source may be written to target. Either the logging service or the
// caller who sets up the log must be allowed to put objects there.
func (s *Service) permitsDelivery(r *request.Request, on *request.Resource, source, target client.Bucket,
	config *s3xml.LoggingEnabled) (bool, error) {
	putByService, err := s.deliveryQuestion(r.Context(), source, target, config.TargetPrefix)
	if err != nil {
		return false, err
	}
	if putByService.Decide().Allowed {
		return true, nil
	}

	logObject := client.KeyRef{BucketRef: client.S3Bucket(config.TargetBucket), Key: putByService.Key}
	putByCaller := access.Need{Action: putByService.Action, Bucket: target, Ref: logObject}
	err = s.access.Decide(r, on, putByCaller)
	if errors.Is(err, s3err.AccessDenied) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	// The caller's permission makes up for the service's missing Allow, but does not override an explicit Deny.
	serviceHasExplicitDeny := putByService.Denied()
	return !serviceHasExplicitDeny, nil
}

// validKeyFormat reports whether f, the optional format of the keys of log objects, is one that AWS accepts.
func validKeyFormat(f *s3xml.TargetObjectKeyFormat) bool {
	if f == nil || f.Partitioned == nil {
		return true
	}
	if f.Simple != nil { // the two formats exclude each other
		return false
	}
	source := f.Partitioned.DateSource
	return source == "" || source == "EventTime" || source == "DeliveryTime"
}

// deliveryQuestion returns the question whether the logging service may write the log of a bucket.
func (s *Service) deliveryQuestion(ctx context.Context, source, target client.Bucket,
	prefix string) (*authz.Question, error) {
	q := &authz.Question{
		Caller: identity.Account, Principal: authz.LogDelivery(), Action: "s3:PutObject",
		Bucket: access.AccessBucket(target), Key: prefix + "log", ConditionKeys: deliveryKeys{source.Name},
	}
	var err error
	q.Bucket.Policy, _, err = s.access.Policies.Of(ctx, target)
	return q, err
}

// deliveryKeys holds the condition keys for delivering a log.
type deliveryKeys struct{ source string }

// Values implements authz.ConditionKeys. It returns what the conditions of a policy see when the logging service writes
// the log of the bucket k.source.
func (k deliveryKeys) Values(name string) []string {
	switch name {
	case "aws:sourcearn":
		return []string{"arn:aws:s3:::" + k.source}
	case "aws:sourceaccount":
		return []string{identity.AccountID}
	case "aws:securetransport", "aws:principalisawsservice":
		return request.TrueValue
	}
	return nil
}

func parseLogging(content []byte) (*s3xml.LoggingEnabled, error) {
	doc := new(s3xml.BucketLoggingStatus)
	if err := s3xml.Unmarshal(content, doc); err != nil || doc.LoggingEnabled == nil {
		return nil, errors.Join(errors.New("invalid logging configuration"), err)
	}
	return doc.LoggingEnabled, nil
}
