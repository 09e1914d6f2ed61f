// Package exhaustion tests that no operation of the gateway can use up the memory of a server, or keep it from serving
// other users. The tests need Linux. To run some operations only:
//
//	go test ./integration/exhaustion -v -run 'TestFlood/^(ListObjects|iam:ListRoles|admin:trace)$'
package exhaustion
