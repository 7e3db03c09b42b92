package app

import (
	"context"

	"github.com/ace-toolkit/ace/keystore"
)

// CreateImported creates the folder of an exported identity. It publishes nothing.
func (a *App) CreateImported(ctx context.Context, n NewIdentity, e *keystore.Export) (*Identity, error) {
	return a.createFolder(ctx, n, func(o keystore.CreateOptions) (*keystore.Store, error) { return keystore.Import(o, e, a.Now()) })
}
