package s3

import (
	"errors"
	"fmt"
	"os"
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
	if profile := os.Getenv("AWS_PROFILE"); profile != "" {
		return nil, fmt.Errorf("there are no credentials for AWS_PROFILE %q (%v): correct the profile, or "+
			"unset the variable to use the machine's role", profile, err)
	}
	return nil, fmt.Errorf("there are no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, "+
		"or assign a role (%v)", err)
}

// namedProfile is the profile that AWS_PROFILE names. Its errors quote no secrets.
type namedProfile struct{ credentials.FileAWSCredentials }

func (p *namedProfile) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	keys, err := p.FileAWSCredentials.RetrieveWithCredContext(cc)
	if err == nil {
		return keys, nil
	}
	// If an impossible profile causes the same error, it comes from the files and may quote a line.
	impossible := credentials.FileAWSCredentials{Profile: "\n"}
	if _, same := impossible.RetrieveWithCredContext(cc); fmt.Sprint(same) == err.Error() {
		err = errors.New("the AWS config and credentials files are missing, unreadable or malformed")
	}
	return credentials.Value{}, err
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
