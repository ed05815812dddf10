package s3

import (
	"errors"
	"fmt"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// refreshPause is the time between attempts to renew keys that are still valid. An attempt can hold
// up all requests for iamTimeout.
const refreshPause = time.Minute

// findKeys returns the credentials from the first source that has some. It replaces minio-go's
// chain, which discards errors, and sends unsigned requests whenever a renewal fails.
func findKeys(sources ...credentials.Provider) (*credentials.Credentials, error) {
	var err error
	for _, source := range sources {
		keys := credentials.New(&keptKeys{Provider: source})
		if _, err = keys.GetWithContext(nil); err == nil {
			return keys, nil
		}
	}
	// Only the last source's error is shown, because a file's parser may quote a secret.
	return nil, fmt.Errorf("there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
		"or assign a role (%v)", err)
}

// keptKeys is a source of credentials that keeps its last keys until they expire, if it cannot renew
// them. credentials.Credentials serializes the calls.
type keptKeys struct {
	credentials.Provider
	last    credentials.Value
	retryAt time.Time // no renewal is attempted before this time
}

func (k *keptKeys) IsExpired() bool {
	return k.Provider.IsExpired() && !time.Now().Before(k.retryAt)
}

func (k *keptKeys) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := k.Provider.RetrieveWithCredContext(cc)
	if err == nil && keys.AccessKeyID == "" {
		err = errors.New("the source has no keys")
	}
	if err == nil {
		k.last = keys
		return keys, nil
	}
	if k.last.AccessKeyID == "" {
		return credentials.Value{}, err
	}
	left := refreshPause
	if !k.last.Expiration.IsZero() {
		left = time.Until(k.last.Expiration)
	}
	if left <= 0 {
		return credentials.Value{}, fmt.Errorf("the credentials have expired, and could not be renewed: %v", err)
	}
	k.retryAt = time.Now().Add(min(left, refreshPause))
	return k.last, nil
}
