// Serves the dashboard. Its HTML, CSS and JavaScript are in Sources/Cluster/CMocraDashboard/web.

import CMocraDashboard
import HTTPTypes

enum DashboardPage {
    /// The Content-Security-Policy: no inline code, and no requests to other origins.
    static let policy =
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self';"
        + " img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

    /// One route per embedded file.
    static var routes: [APIRoute] {
        var routes: [APIRoute] = []
        while let file = unsafe mocra_dashboard_file_at(routes.count) {
            let path = unsafe String(cString: file.pointee.url_path)
            let mediaType = unsafe String(cString: file.pointee.media_type)
            let text = unsafe String(cString: file.pointee.text)
            let response = APIResponse.text(text, type: mediaType + "; charset=utf-8")
            // A browser requests all assets at once and never retries, so they skip the API's limits.
            let isAsset = path != "/"
            routes.append(
                APIRoute(
                    method: .get, pattern: path, access: .everybody, scope: .shared,
                    text: isAsset ? "Get a static asset of the dashboard." : "Get the dashboard.",
                    isProbe: isAsset, type: response.type, handle: { _ in response }))
        }
        return routes
    }
}
