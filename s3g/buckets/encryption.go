package buckets

import (
	"net/http"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/s3g/request"
	"github.com/mini-ozone/mini-ozone/s3g/s3err"
	"github.com/mini-ozone/mini-ozone/s3g/s3xml"
)

// GetBucketEncryption handles GET ?encryption. A bucket has no default encryption until one is
// set, whereas buckets on AWS have AES256.
func (s *Service) GetBucketEncryption(w http.ResponseWriter, r *request.Request, b client.Bucket) error {
	var rule s3xml.EncryptionRule
	if e := b.Encryption; e != nil {
		rule.Default = &s3xml.EncryptionByDefault{SSEAlgorithm: e.Algorithm, KMSMasterKeyID: e.KeyID}
		rule.BucketKey = &e.BucketKey
	}
	if b.BlocksCustomerKeys {
		rule.Blocked = []string{"SSE-C"}
	} else if rule.Default == nil {
		return s3err.ServerSideEncryptionConfigurationErr.WithField("BucketName", r.Bucket)
	}
	return request.WriteXML(w, &s3xml.ServerSideEncryptionConfiguration{Rules: []s3xml.EncryptionRule{rule}})
}

// PutBucketEncryption handles PUT ?encryption: the encryption of new objects whose requests name
// none.
func (s *Service) PutBucketEncryption(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	doc := new(s3xml.ServerSideEncryptionConfiguration)
	if err := request.ReadXML(r, doc); err != nil {
		return err
	}
	e, err := s.encryption.CheckDefault(r.Context(), doc)
	if err != nil {
		return err
	}
	return s.setEncryption(w, r, on, e)
}

// DeleteBucketEncryption handles DELETE ?encryption, with or without a configuration.
func (s *Service) DeleteBucketEncryption(w http.ResponseWriter, r *request.Request, on *request.Resource) error {
	return s.setEncryption(w, r, on, client.DefaultEncryption{})
}

func (s *Service) setEncryption(w http.ResponseWriter, r *request.Request, on *request.Resource,
	e client.DefaultEncryption) error {
	defer s.encryption.UnencryptedBuckets.Remove(r.Bucket) // from the cache of buckets without default encryption
	return s.changeBucket(w, r, on, client.BucketChange{Encryption: &e})
}
