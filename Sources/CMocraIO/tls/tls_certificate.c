// A server's certificate, which is OpenSSL's X509 under another name; see mocra_io.h.
#include <arpa/inet.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <time.h>

#include "mocra_bytes.h"
#include "mocra_io.h"

// RFC 4514's form, in UTF-8. It escapes control characters, so a name stays on its line.
#define NAME_FORMAT (XN_FLAG_RFC2253 & ~(unsigned long)ASN1_STRFLGS_ESC_MSB)

static void print_name(BIO *text, const char *label, const X509_NAME *name) {
    BIO_printf(text, "%s ", label);
    X509_NAME_print_ex(text, name, 0, NAME_FORMAT);
    BIO_puts(text, "\n");
}

static void print_time(BIO *text, const char *label, const ASN1_TIME *instant) {
    struct tm parts;
    if (ASN1_TIME_to_tm(instant, &parts) != 1) return;
    BIO_printf(text, "%s %04d-%02d-%02dT%02d:%02d:%02dZ\n", label, parts.tm_year + 1900, parts.tm_mon + 1,
               parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec);
}

static void print_alternative(BIO *text, const GENERAL_NAME *name) {
    if (name->type != GEN_DNS && name->type != GEN_IPADD) return;
    const ASN1_STRING *value = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
    const unsigned char *bytes = ASN1_STRING_get0_data(value);
    int length = ASN1_STRING_length(value);
    if (name->type == GEN_IPADD) {
        char address[INET6_ADDRSTRLEN];
        if (length != 4 && length != 16) return;
        if (inet_ntop(length == 4 ? AF_INET : AF_INET6, bytes, address, sizeof(address)) != NULL)
            BIO_printf(text, "name %s\n", address);
        return;
    }
    BIO_puts(text, "name ");
    for (int i = 0; i < length; i++)
        BIO_printf(text, "%c", bytes[i] > 0x20 && bytes[i] < 0x7F ? bytes[i] : '?');
    BIO_puts(text, "\n");
}

void mocra_certificate_retain(mocra_certificate *certificate) {
    X509_up_ref((X509 *)certificate);
}

void mocra_certificate_release(mocra_certificate *certificate) {
    X509_free((X509 *)certificate);
}

int mocra_certificate_describe(const mocra_certificate *certificate, mocra_bytes *out) {
    const X509 *x509 = (const X509 *)certificate;
    BIO *text = BIO_new(BIO_s_mem());
    if (text == NULL) return MOCRA_ERR_MEMORY;
    print_name(text, "subject", X509_get_subject_name(x509));
    print_name(text, "issuer", X509_get_issuer_name(x509));
    print_time(text, "not_before", X509_get0_notBefore(x509));
    print_time(text, "not_after", X509_get0_notAfter(x509));
    GENERAL_NAMES *names = X509_get_ext_d2i(x509, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        print_alternative(text, sk_GENERAL_NAME_value(names, i));
    GENERAL_NAMES_free(names);
    char *data = NULL;
    long length = BIO_get_mem_data(text, &data);
    int result =
        length > 0 ? mocra_bytes_append(out, (const uint8_t *)data, (size_t)length) : MOCRA_ERR_MEMORY;
    BIO_free(text);
    ERR_clear_error();
    return result;
}
