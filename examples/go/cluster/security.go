package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

var (
	certificatePath = os.Getenv("QUORATE_CERTIFICATE")
	token           = apiToken(strings.TrimSpace(os.Getenv("QUORATE_SECRET")))
	serverName      = os.Getenv("QUORATE_TLS_SERVER_NAME")
)

func securityOptions() ([]grpc.DialOption, error) {
	if certificatePath == "" {
		if token != "" || serverName != "" {
			return nil, errors.New("an API token or server name needs TLS: set QUORATE_CERTIFICATE")
		}
		return []grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, nil
	}
	pem, err := os.ReadFile(certificatePath)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s has no certificate", certificatePath)
	}
	// A user's file holds the key, the certificate and the CA certificate.
	if bytes.Contains(pem, []byte("PRIVATE KEY")) {
		own, err := tls.X509KeyPair(pem, pem)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", certificatePath, err)
		}
		config.Certificates = []tls.Certificate{own}
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(credentials.NewTLS(config))}
	if token != "" {
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	return options, nil
}

// apiToken adds itself to the metadata of every call.
type apiToken string

func (t apiToken) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(t)}, nil
}

func (apiToken) RequireTransportSecurity() bool { return true }
