# Runs CI on every pull request.
name: Test

on:
  pull_request:

permissions:
  contents: read

# A new push to a pull request cancels the run for its previous commit.
concurrency:
  group: test-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-24.04
    container:
      image: swift:6.3-bookworm
      # The tests use io_uring and namespaces, and leave killed processes for init to reap.
      options: --privileged --init --ulimit memlock=-1
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Prepare the container
        run: |
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
          scripts/bootstrap --test
          # Chromium's sandbox needs user namespaces, which Ubuntu's kernel restricts.
          sysctl --ignore --write kernel.apparmor_restrict_unprivileged_userns=0
      - name: Test
        run: .ci/run
