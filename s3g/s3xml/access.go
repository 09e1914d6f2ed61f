package s3xml

import "encoding/xml"

// AccessControlPolicy is an access control list in requests and responses. The pointers are nil
// if the element is missing from a request.
type AccessControlPolicy struct {
	XMLName           xml.Name           `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccessControlPolicy"`
	Owner             *Owner             `xml:"Owner"`
	AccessControlList *AccessControlList `xml:"AccessControlList"`
}

// AccessControlList is the list in an AccessControlPolicy.
type AccessControlList struct {
	Grants []Grant `xml:"Grant"`
}

// Grant is one grant.
type Grant struct {
	Grantee    *Grantee `xml:"Grantee"`
	Permission string   `xml:"Permission"`
}

// Grantee is a user or group in a grant. Type is CanonicalUser, Group or AmazonCustomerByEmail.
type Grantee struct {
	Type         string `xml:"http://www.w3.org/2001/XMLSchema-instance type,attr"`
	ID           string `xml:"ID,omitempty"`
	DisplayName  string `xml:"DisplayName,omitempty"`
	EmailAddress string `xml:"EmailAddress,omitempty"`
	URI          string `xml:"URI,omitempty"`
}

// PublicAccessBlockConfiguration is the public access block of a bucket, in requests and responses.
type PublicAccessBlockConfiguration struct {
	XMLName               xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PublicAccessBlockConfiguration"`
	BlockPublicAcls       bool     `xml:"BlockPublicAcls"`
	IgnorePublicAcls      bool     `xml:"IgnorePublicAcls"`
	BlockPublicPolicy     bool     `xml:"BlockPublicPolicy"`
	RestrictPublicBuckets bool     `xml:"RestrictPublicBuckets"`
}

// OwnershipControls holds the object ownership of a bucket in requests and responses.
type OwnershipControls struct {
	XMLName xml.Name        `xml:"http://s3.amazonaws.com/doc/2006-03-01/ OwnershipControls"`
	Rules   []OwnershipRule `xml:"Rule"`
}

// OwnershipRule is the one rule of OwnershipControls.
type OwnershipRule struct {
	ObjectOwnership string `xml:"ObjectOwnership"`
}

// PolicyStatus is the response to GetBucketPolicyStatus.
type PolicyStatus struct {
	XMLName  xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ PolicyStatus"`
	IsPublic bool     `xml:"IsPublic"`
}

// RequestPaymentConfiguration is the response to GetBucketRequestPayment.
type RequestPaymentConfiguration struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ RequestPaymentConfiguration"`
	Payer   string   `xml:"Payer"`
}

// AccelerateConfiguration is the response to GetBucketAccelerateConfiguration: empty, it was never
// set.
type AccelerateConfiguration struct {
	XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ AccelerateConfiguration"`
}
